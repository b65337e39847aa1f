/** A node on a disk in memory, whose peers the test plays. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { Entry, Message } from "../core/mod.ts";
import { RaftDirectory } from "../disk/mod.ts";
import { checkOptions } from "../raft_options.ts";
import { RaftNode } from "./raft_node.ts";

const IDENTITY = "1".repeat(32);

/** Node a of a, b and c. `events` has the kinds of the messages to b, and the node's events. */
function setUp() {
  const [files, clock, log, random] = [new MemoryFiles(), new VirtualClock(), new RecordingLog(), new SeededRandom(1)];
  const options = checkOptions({
    clusterId: "t",
    nodeId: "a",
    store: { recovered: false, nodeId: "" },
    reserveBytes: 0,
  });
  const directory = new RaftDirectory(files, random, options);
  const [events, ticks, ignore] = [[] as string[], [] as number[], () => {}];
  const node = new RaftNode({
    ...{ options, directory, clock, random, log, summary: directory.summary() },
    ...{ founders: ["a", "b", "c"], newIdentity: IDENTITY },
    transport: {
      send: ({ to, kind }: Message) => to === "b" && events.push(kind),
      push() {},
      takesReadFrames: () => false,
    } as never,
    events: {
      ...{ role: ignore, turned: ignore, membership: ignore, install: ignore, notice: ignore },
      ticked: () => ticks.push(clock.now()),
      identity: () => events.push("identity"),
      failed: () => events.push("failed"),
    },
  });
  node.start({ push() {}, enqueue() {} } as never);
  const receive = async (body: object) => {
    const header = { from: "b", incarnation: "b0", to: "a", expected: "", identity: "", founders: "a,b,c", term: 1 };
    node.receive({ ...header, ...body } as Message);
    await clock.settle();
  };
  const append = (...entries: Entry[]) => {
    const [prevIndex, commit] = [entries[0]!.index - 1, entries.at(-1)!.index];
    const previous = { prevIndex, prevTerm: Math.min(prevIndex, 1), identity: IDENTITY };
    return receive({ kind: "append", sequence: 1, comparison: 0, commit, entries, ...previous });
  };
  const lead = async () => {
    await clock.until(() => node.raft.role === "pre-candidate", 1000);
    const grant = { reason: "granted", forTerm: 1, guardTicks: 0, guardLeader: "" };
    await receive({ kind: "pre-vote reply", ...grant, term: 0 });
    await receive({ kind: "vote reply", ...grant });
    assert.equal(node.raft.role, "leader");
    events.length = 0;
  };
  const reportDisks = async (ofB: string, ofC: string) => {
    const reply = { kind: "heartbeat reply", round: 1, sentAt: 0, applied: 0, installing: 0, installingTerm: 0 };
    await receive({ ...reply, disk: ofB });
    await receive({ ...reply, disk: ofC, from: "c" });
  };
  return { files, clock, log, directory, node, events, ticks, append, lead, reportDisks };
}

const FIRST: Entry = { kind: "identity", index: 1, term: 1, identity: IDENTITY };

Deno.test("the identity is reported only once its entry is durable, and the commit index is recorded", async () => {
  const { files, clock, directory, events, append } = setUp();
  files.onCall = ({ kind, path }) => kind === "write" && path.includes("/log/") ? { code: "full" } : undefined;
  await append(FIRST);
  await clock.advance(100);
  assert.deepEqual(events, []);
  files.onCall = undefined;
  await clock.advance(300);
  assert.deepEqual([events, directory.wal.commitHint], [["identity", "append reply"], 1]);
});

Deno.test("a follower ticks slowly while its leader is quiet, and fast once three heartbeats are missing", async () => {
  const { clock, ticks, append } = setUp();
  await append(FIRST);
  await clock.advance(360);
  assert.deepEqual(ticks, [0, 10, 40, 140, 240, 340, 350, 360]);
});

Deno.test("a stopped node fails its reads, and neither ticks nor takes messages", async () => {
  for (const end of ["stop", "abandon"] as const) {
    const { clock, node, events, append, lead } = setUp();
    await lead();
    const reads: unknown[] = [];
    node.read((index) => reads.push(index));
    node[end]();
    node.read((index) => reads.push(index));
    await append(FIRST);
    assert.deepEqual([reads, events, clock.nextAt], [[undefined, undefined], [], undefined]);
  }
});

Deno.test("a leader knows that all other disks are full only from recent reports", async () => {
  const { node, lead, reportDisks } = setUp();
  await lead();
  await reportDisks("full", "low");
  assert.equal(node.arePeerDisksFull, false);
  await reportDisks("full", "full");
  assert.deepEqual([node.arePeerDisksFull, node.isDiskFull, node.keepsUp], [true, false, true]);
  for (const disk of ["log", "store"] as const) {
    node.setDisk(disk, "full");
    assert.deepEqual([node.isDiskFull, node.keepsUp, node.propose("facts", []).kind], [true, false, "refused"]);
    node.setDisk(disk, "ok");
  }
});

Deno.test("a leader whose disk stalls for long says goodbye at once", async () => {
  const { node, events, lead } = setUp();
  await lead();
  node.diskStalled(false);
  assert.deepEqual([node.raft.role, events], ["leader", []]);
  node.diskStalled(true);
  assert.deepEqual([node.raft.role, events], ["follower", ["goodbye"]]);
});

Deno.test("a write error in a tick stops the ticks", async () => {
  const { files, clock, events, ticks, append } = setUp();
  await append(FIRST);
  files.onCall = () => ({ code: "other" });
  await clock.advance(500);
  assert.deepEqual([events.at(-1), events.length, ticks], ["failed", 3, [0]]);
});

Deno.test("a slow turn leaves its remaining work to the next one only if it has read from the log", async () => {
  for (const fetches of [[], [{ purpose: "b", from: 1, to: 1, maxBytes: 1 }]]) {
    const { clock, node } = setUp();
    await clock.settle();
    const [ready, now] = [node.raft.takeReady(), clock.now.bind(clock)];
    let [left, late] = [3, 0];
    clock.now = () => now() + late++;
    Object.defineProperty(node.raft, "hasReady", { get: () => left > 0 });
    Object.assign(node.raft, { takeReady: () => (left--, { ...ready, fetches }), fetched: () => late += 2 });
    node.turn();
    assert.equal(left, fetches.length === 0 ? 0 : 2);
    await clock.settle();
    assert.equal(left, 0);
  }
});

Deno.test("a turn performs at most 64 rounds of work", async () => {
  const { clock, node } = setUp();
  await clock.settle();
  const ready = node.raft.takeReady();
  let left = 65;
  Object.defineProperty(node.raft, "hasReady", { get: () => left > 0 });
  node.raft.takeReady = () => (left--, ready);
  node.turn();
  assert.equal(left, 1);
});

Deno.test("a proposal, an update and a disk's state each bring a turn before the next tick", async () => {
  const { clock, node, lead } = setUp();
  await lead();
  const turn = node.turn.bind(node);
  let turns = 0;
  node.turn = () => (turns++, turn());
  const inputs = [
    () => node.propose("facts", []),
    () => node.update(() => {}),
    () => node.setDisk("store", "ok"),
    () => node.read(() => {}),
  ];
  for (const input of inputs) {
    turns = 0;
    input();
    await clock.settle();
    assert.ok(turns > 0, String(input));
  }
});

Deno.test("an idle node releases its caches once, after a hundred ticks", async () => {
  const { clock, node, directory, ticks, append } = setUp();
  const released: number[] = [];
  node.raft.forgetCached = directory.wal.forgetCached = () => void released.push(ticks.length);
  await append(FIRST);
  while (ticks.length < 110) await append(FIRST).then(() => clock.advance(100));
  assert.deepEqual(released, [102, 102]);
});

Deno.test("a recorded commit index is durable at once", async () => {
  const { files, node, directory, append } = setUp();
  await append(FIRST);
  const calls: string[] = [];
  files.onCall = ({ kind }) => void calls.push(kind);
  node.persistCommitIndex(1);
  assert.deepEqual([directory.wal.commitHint, calls.at(-1)], [1, "sync"]);
});

Deno.test("a stop syncs the log, and an abandoned node leaves it alone", async () => {
  for (const end of ["stop", "abandon"] as const) {
    const { node, directory, append } = setUp();
    await append(FIRST);
    let isSynced = false;
    directory.wal.syncNow = () => void (isSynced = true);
    node[end]();
    assert.equal(isSynced, end === "stop");
  }
});
