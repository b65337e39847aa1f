/** A node whose log lost fsynced entries must not help a lagging node to a majority. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { Wal } from "../log/mod.ts";
import { SyncWatermark } from "../log/sync_watermark.ts";

const LOG = "/raft/test/log";
const OPTIONS = { segmentBytes: 600 };

function newestSegment(files: MemoryFiles): string {
  return `${LOG}/${files.list(LOG).findLast(({ name }) => name.endsWith(".wal"))!.name}`;
}

function truncate(files: MemoryFiles, size: number): void {
  const file = files.open(newestSegment(files), { mode: "existing" });
  file.truncate(size);
  file.close();
}

const FAULTS: Record<string, (files: MemoryFiles) => void> = {
  "is truncated within a record": (files) => truncate(files, 70),
  "is truncated at a record boundary": (files) => truncate(files, 48),
  "is truncated within its header": (files) => truncate(files, 20),
  "is missing": (files) => files.remove(newestSegment(files)),
  "ends in zeros": (files) => {
    const file = files.open(newestSegment(files), { mode: "existing" });
    file.writeAt(new Uint8Array(file.size() - 48), 48);
    file.close();
  },
  "is truncated, and whose watermark is missing,": (files) => {
    truncate(files, 48);
    files.remove(`${LOG}/synced`);
  },
};

/** Two nodes acknowledge 20 entries that the third misses. One of the two suffers the fault and meets the third first. */
async function meetLaggingNode(fault: (files: MemoryFiles) => void): Promise<void> {
  const cluster = new TestCluster(7);
  cluster.trio(OPTIONS);
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(500);
  const [victim, lagging] = cluster.alive.filter((node) => node !== leader);
  lagging!.kill();
  for (let i = 0; i < 20; i++) await cluster.done(leader.propose(`m${i}`));
  const files = victim!.files.afterKill();
  victim!.kill();
  leader.kill();
  fault(files);
  const first = cluster.restart(victim!, OPTIONS, files);
  await cluster.clock.advance(100);
  first.kill();
  const second = cluster.restart(first, OPTIONS);
  cluster.restart(lagging!, OPTIONS);
  await cluster.clock.advance(35_000);
  assert.equal(cluster.leader?.name, undefined, "a leader was elected without the acknowledged entries");
  assert.ok(first.lines.some((line) => line.includes("the log may have lost synced entries")));
  assert.ok(second.lines.some((line) => line.includes(`no leader can be elected without ${leader.name}`)));
  const witness = cluster.restart(leader, OPTIONS);
  await cluster.untilLeader(5_000);
  await cluster.untilEqual();
  assert.equal(second.replica.applied.length, 20);
  // The repaired node votes again.
  await cluster.clock.advance(500);
  witness.kill();
  await cluster.untilLeader(5_000);
}

for (const [name, fault] of Object.entries(FAULTS)) {
  Deno.test(`a node whose newest log segment ${name} does not vote until it has caught up`, () =>
    meetLaggingNode(fault));
}

Deno.test("a node that does not record how far its log is synced is caught", async () => {
  const { record } = SyncWatermark.prototype;
  SyncWatermark.prototype.record = () => {};
  try {
    await assert.rejects(meetLaggingNode(FAULTS["ends in zeros"]!), /a leader was elected/);
  } finally {
    SyncWatermark.prototype.record = record;
  }
});

Deno.test("a commit costs one fsync, and a power loss at any point is not taken for a loss of synced entries", async () => {
  const cluster = new TestCluster(8);
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(500);
  const { files } = leader;
  const synced: string[] = [];
  const losses = new Set<string | undefined>();
  files.onCall = ({ kind, path }) => {
    if (kind === "sync") synced.push(path);
    for (const survivors of [0, 7, 17, Infinity]) {
      for (const watermark of [survivors, Infinity]) {
        const isWatermark = (change: { kind: string; at?: number }) => change.kind === "write" && change.at === 8;
        const left = files.afterCrash((change) => isWatermark(change) ? watermark : survivors);
        losses.add(new Wal(left, LOG, { identity: new Uint8Array(16) }).loss);
      }
    }
    return undefined;
  };
  for (let i = 0; i < 3; i++) await cluster.done(leader.propose(`m${i}`));
  assert.deepEqual(synced, Array(3).fill(`${LOG}/00000001.wal`));
  assert.deepEqual([...losses], [undefined]);
});
