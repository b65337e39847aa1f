/** Snapshot installation: one at a time, and nothing is applied to an incomplete state. */
import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import { silentLog } from "../../ports/log.ts";
import { StoreFailed } from "../../ports/store.ts";
import { diskBudget } from "../../protocol/disk_budget.ts";
import { Abandoned, type Snapshot } from "../snapshots/mod.ts";
import { Snapshotter, type SnapshotterDependencies } from "./snapshotter.ts";

function snapshotOf(index: number): Snapshot {
  const membership = { index: 0, membership: { members: [] } };
  return { mark: { index, term: 1, membership, identity: "x" }, state: new TextEncoder().encode(`state ${index}`) };
}

/** Returns a node whose own snapshot is at index 10, and records its events. */
function node() {
  const events: string[] = [];
  const waiting = new Map<string, PromiseWithResolvers<void>>();
  const member = { isStoreUnverified: false };
  const state = { stopped: false };
  const raft = {
    setElectable: (may: boolean) => events.push(`electable ${may}`),
    livePeers: [],
    mayInstall: () => true,
    snapshotInstalled: ({ index }: { index: number }) => events.push(`installed ${index}`),
    snapshotFailed: () => events.push("failed"),
    snapshotTaken: ({ index }: { index: number }) => events.push(`took ${index}`),
  };
  const parts = {
    options: { snapshotEntries: 100, snapshotBytes: 1000 },
    directory: {
      snapshot: snapshotOf(10),
      member,
      budget: diskBudget(),
      wal: { term: () => 1 },
      report: { tell() {} },
      releaseSnapshotStates() {},
      updateMember: (changes: object) => Object.assign(member, changes),
      snapshots: { write: ({ mark }: Snapshot) => Promise.resolve(events.push(`wrote ${mark.index}`)) },
    },
    node: {
      raft,
      lowSpace: {
        isAmple: true,
        snapshotBegun() {},
        snapshotWritten() {},
        snapshotFetched() {},
        lend: (_: number, write: () => void) => write(),
      },
      update: (run: (raft: unknown) => unknown) => run(raft),
    },
    applier: {
      membership: snapshotOf(0).mark.membership,
      hold: () => Promise.resolve(),
      release: () => events.push("release"),
      replaced() {},
    },
    replica: {
      damages: [],
      restore(bytes: Uint8Array) {
        const state = new TextDecoder().decode(bytes);
        events.push(`begin ${state}`);
        const wait = Promise.withResolvers<void>();
        waiting.set(state, wait);
        return wait.promise.then(() => events.push(`end ${state}`));
      },
      snapshot: () => new Uint8Array(),
      doubt: () => events.push("doubt"),
      endDoubt: () => events.push("end of doubt"),
      settle() {},
    },
    transfer: {
      fetch: ({ index }: { index: number }) => Promise.resolve(snapshotOf(index)),
      finish() {},
    },
    backfill: {
      interrupt: () => waiting.get("state 10")?.reject(new Abandoned("newer")),
    },
    digests: { clear() {}, record() {} },
    clock: new VirtualClock(),
    random: new SeededRandom(1),
    log: silentLog,
    pinned: () => undefined,
    installed() {},
    stopped: () => state.stopped,
    failed: (error: unknown) => events.push(`failed: ${error}`),
  };
  const snapshotter = new Snapshotter(parts as unknown as SnapshotterDependencies);
  const settle = async () => {
    for (let i = 0; i < 50; i++) await Promise.resolve();
  };
  return { events, waiting, member, state, snapshotter, settle, parts };
}

/** Like {@link node}, after it has restored its own snapshot. */
async function recovered(): Promise<ReturnType<typeof node>> {
  const made = node();
  void made.snapshotter.recover();
  await made.settle();
  made.waiting.get("state 10")!.resolve();
  await made.settle();
  return made;
}

Deno.test("a newer snapshot supersedes one whose messages are unavailable, and nothing is applied until it is complete", async () => {
  const { events, waiting, snapshotter, settle } = node();
  void snapshotter.recover();
  await settle();
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  assert.deepEqual(events, ["electable false", "begin state 10", "doubt", "begin state 50"]);
  waiting.get("state 50")!.resolve();
  await settle();
  assert.deepEqual(events.slice(4), ["end state 50", "wrote 50", "installed 50", "electable true", "release"]);
});

Deno.test("a snapshot waits until another one is in place", async () => {
  const { events, waiting, snapshotter, settle } = await recovered();
  void snapshotter.install("b", snapshotOf(50).mark);
  void snapshotter.install("b", snapshotOf(60).mark);
  await settle();
  assert.deepEqual(events.slice(2), ["end state 10", "electable true", "release", "doubt", "begin state 50"]);
  waiting.get("state 50")!.resolve();
  await settle();
  assert.equal(events[events.length - 1], "begin state 60");
});

Deno.test("a node that is short of space finishes its own snapshot and compacts its log before an installation", async () => {
  const { events, snapshotter, settle, parts } = await recovered();
  const settled = Promise.withResolvers<void>();
  parts.node.lowSpace.isAmple = false;
  Object.assign(parts.applier, { idleAt: 30 });
  Object.assign(parts.replica, { settle: () => settled.promise });
  Object.assign(parts.directory.wal, { lastIndex: 30, baseIndex: 30 });
  void snapshotter.take(20);
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  settled.resolve();
  await settle();
  await parts.clock.advance(100);
  await settle();
  assert.deepEqual(events.filter((each) => /took|begin state 50/.test(each)), ["took 20", "took 30", "begin state 50"]);
});

Deno.test("verification does not end while the state is being replaced", async () => {
  const { events, waiting, member, snapshotter, settle } = await recovered();
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  assert.equal(member.isStoreUnverified, true);
  void snapshotter.dropUnverified();
  await settle();
  assert.ok(!events.includes("end of doubt"));
  waiting.get("state 50")!.resolve();
  await settle();
  assert.equal(member.isStoreUnverified, false);
  assert.ok(!events.includes("end of doubt"));
  member.isStoreUnverified = true;
  void snapshotter.dropUnverified();
  await settle();
  assert.deepEqual([events.slice(-2), member.isStoreUnverified], [["end of doubt", "release"], false]);
});

Deno.test("a node's own snapshot ends the verification of its store", async () => {
  const { events, member, snapshotter, settle } = await recovered();
  member.isStoreUnverified = true;
  await snapshotter.take(20);
  await settle();
  assert.deepEqual([events.slice(-4), member.isStoreUnverified], [
    ["wrote 20", "took 20", "end of doubt", "release"],
    false,
  ]);
});

Deno.test("a node that stops during an installation no longer writes its log", async () => {
  const { events, waiting, state, snapshotter, settle } = await recovered();
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  waiting.get("state 50")!.resolve();
  for (let i = 0; i < 50 && !events.includes("wrote 50"); i++) await Promise.resolve();
  state.stopped = true;
  await settle();
  assert.equal(events.at(-1), "wrote 50");
});

Deno.test("a restore on a full disk spends the reserve, reports the disk, and goes on with a newer snapshot", async () => {
  const { events, waiting, snapshotter, settle, parts } = await recovered();
  Object.assign(parts.node, { setDisk: (_: string, state: string) => events.push(`disk ${state}`) });
  Object.assign(parts.node.lowSpace, { spend: () => events.push("spend") });
  Object.assign(parts.transfer, { discard: () => events.push("discard") });
  Object.assign(parts.node.raft, {
    newerSnapshot: { from: "b", snapshot: snapshotOf(60).mark },
    installInstead: ({ index }: { index: number }) => events.push(`instead ${index}`),
  });
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  events.length = 0;
  waiting.get("state 50")!.reject(new StoreFailed("full", "no space"));
  await parts.clock.until(() => waiting.has("state 60"), 10_000);
  assert.deepEqual(events.splice(0), ["spend", "disk full", "discard", "instead 60", "doubt", "begin state 60"]);
  waiting.get("state 60")!.resolve();
  await settle();
  assert.deepEqual(events.slice(0, 4), ["end state 60", "wrote 60", "disk ok", "installed 60"]);
});

Deno.test("an installation repeats a failed step, and logs each cause once", async () => {
  const { events, snapshotter, parts, member } = await recovered();
  const lines: string[] = [];
  parts.log = { ...silentLog, error: (text) => void lines.push(text.replace(/.*: /, "")) };
  const [marks, restores] = [["a", "a"], ["b", "b", "c"]];
  parts.directory.updateMember = (changes) => {
    if (marks.length > 0) throw new FileFailed("full", "member", marks.shift()!);
    return Object.assign(member, changes);
  };
  parts.replica.restore = () => restores.length > 0 ? Promise.reject(new Error(restores.shift())) : Promise.resolve(0);
  void snapshotter.install("b", snapshotOf(50).mark);
  await parts.clock.until(() => events.includes("installed 50"), 60_000);
  assert.deepEqual([lines, member.isStoreUnverified], [["a", "b", "c"], false]);
});

Deno.test("an installed snapshot's digest replaces the recorded ones", async () => {
  const { waiting, snapshotter, settle, parts } = await recovered();
  const recorded = [9];
  Object.assign(parts.digests, { clear: () => recorded.length = 0, record: (index: number) => recorded.push(index) });
  void snapshotter.install("b", snapshotOf(50).mark);
  await settle();
  waiting.get("state 50")!.resolve();
  await settle();
  assert.deepEqual(recorded, [50]);
});
