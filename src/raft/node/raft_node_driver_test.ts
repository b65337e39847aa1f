/** What a node does with its inputs and with the work of its core, which the test plays. */
import assert from "node:assert/strict";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../ports/files.ts";
import type { Entry, Message, Ready } from "../core/mod.ts";
import { RaftDirectory } from "../disk/mod.ts";
import { checkOptions, type RaftOptions } from "../raft_options.ts";
import { ReadKind } from "../wire/mod.ts";
import { RaftNode } from "./raft_node.ts";

const noOp = (index: number): Entry => ({ kind: "no-op", index, term: 1 });
const outgoing = (kind: string, after = 0) => ({ message: { kind } as Message, after });

/** `calls` has the calls to the core, the transport, the applier and the events, with their arguments. */
async function setUp(role: string, more: Partial<RaftOptions> = {}, capacity = Infinity) {
  const [files, clock, log, random] = [new MemoryFiles(), new VirtualClock(), new RecordingLog(), new SeededRandom(1)];
  Object.assign(files, { capacity, reportsSpace: capacity < Infinity });
  const options = checkOptions({
    ...{ clusterId: "t", nodeId: "a", store: { recovered: false, nodeId: "" }, reserveBytes: 0 },
    ...{ heartbeatTimeout: 1000, leaseTimeout: 800, ...more },
  });
  const directory = new RaftDirectory(files, random, options);
  const calls: unknown[][] = [];
  const noting = (...names: string[]) =>
    Object.fromEntries(names.map((name) => [name, (...values: unknown[]): void => void calls.push([name, ...values])]));
  const events = noting("role", "turned", "ticked", "membership", "identity", "install", "notice", "failed");
  const node = new RaftNode({
    ...{ options, directory, clock, random, log, summary: directory.summary(), founders: ["a", "b"], events },
    transport: { ...noting("push", "sendReadFrame"), send: ({ kind }: Message) => calls.push([kind]) },
    storeReserve: { spend: () => true, restore() {} },
  } as never);
  const [nothing, work] = [node.raft.takeReady(), [] as Partial<Ready>[]];
  const core = {
    ...noting("tick", "step", "stored", "applied", "fetched", "setDisk", "stall", "resign"),
    ...noting("announceCommit", "appliedSlowly"),
    ...{ role, term: 1, leader: role === "leader" ? "a" : "b", leading: false, leaseUntil: 0, mayLackEntries: false },
    ...{ isLightlyLoadedLeader: false, hasEntriesInFlight: false, hasUncommitted: false, isTransferring: false },
    hasReady: false,
    takeReady: () => ({ ...nothing, ...work.shift() }),
    takeMessages: () => [] as unknown[],
    transfer: () => (calls.push(["transfer"]), { kind: "started" }),
    status: () => ({ peers: [{ voter: true, disk: "ok", silentTicks: 0 }] }),
  };
  Object.defineProperty(core, "hasReady", { get: () => work.length > 0 });
  for (const name of Object.keys(core)) Object.defineProperty(node.raft, name, { get: () => Reflect.get(core, name) });
  node.receive({ kind: "vote" } as Message);
  assert.equal(calls.length, 0, "a node that has not started takes no messages");
  node.start({ push: noting("apply").apply, ...noting("enqueue") } as never);
  await clock.settle();
  calls.length = 0;
  const names = (pattern = /./) => calls.splice(0).map(([name]) => `${name}`).filter((n) => pattern.test(n)).join();
  const valuesOf = (name: string) => calls.splice(0).filter((call) => call[0] === name).map((call) => call.slice(1));
  const perform = (ready: Partial<Ready>) => (work.push(ready), node.turn());
  return { files, clock, log, directory, node, core, events, work, calls, names, valuesOf, perform };
}

Deno.test("a leader sends before it writes, and a follower acknowledges before it applies", async () => {
  const ready = {
    ...{ ticket: 1, entries: [noOp(1)], committed: [noOp(1)], roleChange: {}, membership: {}, install: {} },
    ...{ messages: [outgoing("late", 1), outgoing("early")], notices: [{}] },
  } as unknown as Ready;
  const follower = await setUp("follower");
  follower.core.takeMessages = () => [outgoing("reply")];
  follower.perform(ready);
  assert.equal(follower.names(), "role,early,stored,late,reply,push,membership,enqueue,install,notice,turned");
  follower.core.takeMessages = () => [];
  follower.perform({});
  assert.equal(follower.names(), "push,turned");
  const { perform, names, clock, core, work } = await setUp("leader");
  core.takeMessages = () => [outgoing("reply")];
  perform(ready);
  assert.equal(names(), "role,early,push,push,membership,apply,install,notice,turned");
  work.push({});
  await clock.settle();
  assert.equal(names(), "stored,push,late,push,apply,turned");
});

Deno.test("the end of an fsync brings a turn at once only under light load", async () => {
  for (const isLight of [true, false]) {
    const { perform, node, core, calls, names, clock } = await setUp("leader");
    core.isLightlyLoadedLeader = isLight;
    node.schedule = () => void calls.push(["schedule"]);
    perform({ ticket: 1, entries: [noOp(1)], identity: "x" });
    assert.equal(names(/identity/), "");
    await clock.settle();
    assert.equal(names(), isLight ? "stored,identity,turned" : "stored,identity,schedule");
  }
});

Deno.test("a message is stepped at the current tick, and one from the leader counts as contact", async () => {
  const { node, clock, core, calls, names } = await setUp("follower");
  await clock.advance(25);
  names();
  const message = { kind: "append", from: "c" } as Message;
  node.receive(message);
  assert.deepEqual([calls.splice(0), node.leaderContactAt], [[["tick", 2], ["step", message]], 0]);
  node.receive({ ...message, from: "b" });
  await clock.settle();
  assert.deepEqual([names(/turned/), node.leaderContactAt], ["turned", 25]);
  Object.assign(core, { step: assert.fail });
  node.receive(message);
  assert.equal(names(/failed/), "failed");
});

Deno.test("an idle leader ticks sooner after a proposal, an update or an election message", async () => {
  const inputs: [(node: RaftNode) => unknown, number][] = [
    [(node) => node.receive({ kind: "append reply" } as Message), 100],
    [(node) => node.propose("facts", []), 30],
    [(node) => node.update(() => {}), 10],
    [(node) => node.receive({ kind: "pre-vote" } as Message), 10],
  ];
  for (const [input, next] of inputs) {
    const { node, clock } = await setUp("leader");
    input(node);
    assert.equal(clock.nextAt, next);
  }
  const { core, clock, valuesOf } = await setUp("leader");
  core.hasUncommitted = true;
  await clock.advance(160);
  assert.deepEqual(valuesOf("tick").flat(), [10, 13, 16]);
});

Deno.test("a batch ends with a turn, unless entries are in flight and the last turn was within half a millisecond", async () => {
  const { node, core, clock, names } = await setUp("leader");
  const turns = (end: "endBatch" | "endReplies") => (node.schedule(), node[end](), names(/turned/) !== "");
  assert.deepEqual([turns("endBatch"), turns("endReplies")], [true, true]);
  core.hasEntriesInFlight = true;
  assert.deepEqual([turns("endBatch"), turns("endReplies")], [false, false]);
  core.isLightlyLoadedLeader = true;
  assert.deepEqual([turns("endBatch"), turns("endReplies")], [false, true]);
  await clock.advance(0.5);
  node.endBatch();
  node.endReplies();
  assert.equal(names(), "", "no turn is due");
  assert.deepEqual([turns("endBatch"), turns("endBatch")], [true, false]);
});

Deno.test("a serving leader reports no turn without work, and turns do not nest", async () => {
  const { node, core, events, valuesOf, perform, work, clock } = await setUp("leader");
  core.leading = true;
  node.turn();
  node.turn();
  assert.deepEqual(valuesOf("turned"), [[true]]);
  events.notice = () => (perform({}), node.schedule(), assert.equal(work.length, 1));
  perform({ notices: [{} as never] });
  await clock.settle();
  assert.deepEqual([valuesOf("turned"), work], [[[true]], []]);
  events.notice = () => assert.fail("broken");
  perform({ notices: [{} as never] });
  assert.equal(valuesOf("failed").length, 1);
});

Deno.test("a leader may serve until the tick at which its lease ends", async () => {
  const { node, core, clock } = await setUp("leader");
  core.leaseUntil = 2;
  assert.equal(node.mayServe, false);
  core.leading = true;
  await clock.advance(19);
  assert.equal(node.mayServe, true);
  await clock.advance(1);
  assert.equal(node.mayServe, false);
});

Deno.test("only a leader announces a long entry, and every node allows the others as much time", async () => {
  for (const role of ["leader", "follower"]) {
    const { node, core, clock, names, calls } = await setUp(role);
    await clock.advance(20);
    core.takeMessages = () => [outgoing("append")];
    node.beforeLongEntry();
    assert.equal(names(), role === "leader" ? "announceCommit,append,push" : "");
    node.afterLongEntry(31);
    node.applied(noOp(4));
    await clock.settle();
    assert.deepEqual(calls.splice(0), [["appliedSlowly", 4, 2], ["applied", 4], ["turned", false]]);
    assert.equal(node.leaderMayBeBusyUntil, 51);
    node.stop();
    node.beforeLongEntry();
    node.afterLongEntry(1);
    node.applied(noOp(5));
    assert.equal(names(), "");
  }
});

Deno.test("a stalled disk voids a leader's lease, and a lasting stall sends only goodbyes that need no write", async () => {
  const { node, core, names } = await setUp("leader");
  core.takeMessages = () => [outgoing("append"), outgoing("goodbye"), outgoing("goodbye", 1)];
  const stall = (lasting: boolean) => (node.diskStalled(lasting), names());
  assert.deepEqual([stall(false), stall(true)], ["stall", "resign,goodbye,push"]);
  core.role = "follower";
  assert.deepEqual([stall(false), stall(true)], ["", ""]);
});

Deno.test("a read round asks the chosen voters, and each read is resolved once", async () => {
  const { node, valuesOf, perform } = await setUp("leader");
  const results: unknown[] = [];
  node.raft.startReadRound = () => ({ round: 7, voters: ["b"] });
  node.raft.confirmRound = () => [{ read: 1, index: 5 }];
  for (let i = 0; i < 3; i++) node.read((index) => results.push(index));
  assert.deepEqual(valuesOf("sendReadFrame")[0], ["b", { kind: ReadKind.roundRequest, number: 7, value: 1 }]);
  node.confirmRound("b", "b0", 1, 7);
  perform({ reads: [{ read: 2, index: 6 }] });
  node.stop();
  node.abandon();
  assert.deepEqual(results, [5, 6, undefined]);
});

Deno.test("a fetch gets the entries that the log has, and none from a compacted index", async () => {
  const { perform, valuesOf } = await setUp("follower");
  perform({ ticket: 1, entries: [1, 2, 3].map(noOp), cutThrough: 1 });
  const ranges = [[1, 3], [2, 2], [2, 9], [4, 9]] as const;
  perform({ fetches: ranges.map(([from, to]) => ({ purpose: "", from, to, maxBytes: 999 })) });
  assert.deepEqual(valuesOf("fetched").map(([, entries]) => entries), [[], [noOp(2)], [noOp(2), noOp(3)], []]);
});

Deno.test("the core learns the worst state of the disks, and a spent reserve as a low one", async () => {
  const { node, directory, valuesOf, files, perform } = await setUp("follower");
  const steps = [["log", "slow"], ["reserve", "low"], ["store", "full"], ["store", "ok"], ["reserve", "ok"]] as const;
  for (const [which, state] of steps) node.setDisk(which, state);
  assert.deepEqual(valuesOf("setDisk").flat(), ["slow", "low", "full", "low", "slow"]);
  assert.equal(directory.reserve.fallback?.(new FileFailed("full", "vote", "no space")), true);
  assert.deepEqual([valuesOf("setDisk"), node.keepsUp], [[["low"]], false]);
  files.onCall = () => ({ code: "other" });
  perform({ ticket: 1, entries: [noOp(1)] });
  assert.equal(valuesOf("failed").length, 1);
});

Deno.test("a report of a full disk counts for less than the lease timeout", async () => {
  const { node, core } = await setUp("leader");
  const counts = (silentTicks: number) => {
    core.status = () => ({ peers: [{ voter: true, disk: "full", silentTicks }] });
    return node.arePeerDisksFull;
  };
  assert.deepEqual([counts(79), counts(80)], [true, false]);
});

Deno.test("a leader hands over after three consecutive fsyncs above its lease, to a healthy voter only", async () => {
  const { files, clock, core, log, perform, names, valuesOf } = await setUp("leader");
  let ticket = 0;
  const handsOver = async (...durations: number[]) => {
    for (const took of durations) {
      files.onSync = (done) => void clock.wakeAt(clock.now() + took, done);
      perform({ ticket: ++ticket, entries: [noOp(ticket)] });
      await clock.advance(took);
    }
    return names(/transfer/) !== "";
  };
  assert.equal(await handsOver(801, 801, 800, 801, 801, 1, 801, 801), false);
  assert.equal(log.lines[0], "WRN cluster log: the disk took 801 ms to sync");
  assert.deepEqual([await handsOver(801), await handsOver(801, 801)], [true, false]);
  core.isTransferring = true;
  assert.equal(await handsOver(801), false);
  core.isTransferring = false;
  core.status = () => ({ peers: [{ voter: true, disk: "slow", silentTicks: 0 }] });
  assert.equal(await handsOver(801, 801, 801), false);
  assert.equal(log.count(/^WRN the disk of this leader is too slow: it hands over$/), 1);
  files.onSync = (done) => done();
  perform({ ticket: ++ticket, entries: [noOp(ticket)] });
  await clock.settle();
  assert.deepEqual(valuesOf("setDisk"), [["ok"]]);
});

Deno.test("the distrust of the log is persisted at once, and its end and the identity when there is space", async () => {
  for (const sync of [true, false]) {
    const { node, core, directory, files, clock, events, perform } = await setUp("follower", { sync });
    const trust = () => [directory.member.isLogDistrusted, directory.member.lostSynced];
    core.mayLackEntries = true;
    node.turn();
    assert.deepEqual(trust(), [true, sync || undefined]);
    core.mayLackEntries = false;
    events.identity = (identity) => directory.updateMember({ identity: `${identity}` });
    Object.assign(files, { onCall: () => ({ code: "too-many-open" }) });
    perform({ identity: "1".repeat(32) });
    files.onCall = undefined;
    assert.deepEqual([trust()[0], directory.member.identity], [true, ""]);
    await clock.advance(300);
    assert.deepEqual([trust(), directory.member.identity], [[false, undefined], "1".repeat(32)]);
  }
});

Deno.test("obsolete segments are deleted every fifth tick, and all at once on a tight disk", async () => {
  for (const [capacity, left] of [[Infinity, [3, 3, 3, 2, 2]], [2 ** 28, [0, 0, 0, 0, 0]]] as const) {
    const { clock, directory, core } = await setUp("leader", {}, capacity);
    let obsolete = 3;
    directory.wal.tidy = () => (obsolete = Math.max(0, obsolete - 1)) > 0;
    core.leader = "";
    for (const expected of left) {
      await clock.advance(clock.nextAt! - clock.now());
      assert.equal(obsolete, expected);
    }
  }
});

Deno.test("the log is preallocated only on a disk that allows segments of 512 KiB", async () => {
  for (const [capacity, expected] of [[2 ** 25, true], [2 ** 25 - 64, false]] as const) {
    const { clock, directory } = await setUp("leader", {}, capacity);
    let isPreallocated = false;
    directory.wal.preallocate = () => void (isPreallocated = true);
    await clock.advance(100);
    assert.equal(isPreallocated, expected);
  }
});

Deno.test("a node that stops during a turn does no further work, and retries no write", async () => {
  for (const end of ["stop", "abandon"] as const) {
    const { node, events, work, perform, names, files, clock } = await setUp("follower");
    files.onCall = ({ kind }) => kind === "open" ? { code: "too-many-open" } : undefined;
    events.notice = () => (files.onCall = undefined, node[end]());
    work.push({ ticket: 1, entries: [noOp(1)], notices: [{} as never] });
    perform({});
    node.turn();
    assert.deepEqual([work.length, names(/turned|failed/), clock.nextAt], [1, "", undefined]);
  }
});

Deno.test("a turn that reads from the log ends after a time slice", async () => {
  const { clock, core, work, perform } = await setUp("leader");
  let now = 0;
  clock.now = () => now;
  Object.assign(core, { fetched: () => now++ });
  const ready = { fetches: [{ purpose: "b", from: 1, to: 1, maxBytes: 1 }] };
  work.push(ready, ready);
  perform(ready);
  assert.deepEqual([now, work.length], [2, 1]);
});
