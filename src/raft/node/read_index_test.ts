import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { ReadIndex, type ReadIndexDependencies } from "./read_index.ts";

function setUp() {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const state = {
    index: 5 as number | "needs round" | undefined,
    confirmed: undefined as number | undefined,
    /** The requests that the leader has received. It replies to each when it is resolved. */
    requests: [] as (() => void)[],
    /** Whether the leader has entries for the follower, and the number of turns that it has scheduled. */
    isBehind: false,
    scheduled: 0,
  };
  const applied = Promise.withResolvers<void>();
  const applier = { applied: 5, isHeld: false, reached: () => applied.promise };
  const start = (nodeId: string, role: "leader" | "follower") => {
    const raft = { role, leader: "a", term: 1, leading: role === "leader", readIndexFor: () => state.index };
    const deps: ReadIndexDependencies = {
      ...{ bus: net.connect(nodeId, clock), clock, clusterId: "c", nodeId, incarnation: "1", boot: nodeId, applier },
      node: {
        raft: { ...raft, catchUp: () => state.isBehind, mayConfirm: () => true },
        read: (done) => done(state.confirmed),
        confirmRound() {},
        schedule: () => void state.scheduled++,
      },
      transport: { sendReadFrame: () => false, push() {} },
      stopped: () => false,
      prepare: () => new Promise((resolve) => state.requests.push(resolve)),
    };
    return new ReadIndex(deps);
  };
  start("a", "leader");
  const follower = start("b", "follower");
  const read = () => {
    const result: { isCurrent?: boolean } = {};
    void follower.catchUp().then((isCurrent) => result.isCurrent = isCurrent);
    return result;
  };
  const reply = async () => {
    await clock.advance(10);
    state.requests.shift()!();
    await clock.advance(10);
  };
  return { clock, state, applier, applied, follower, read, reply };
}

Deno.test("reads share a request, but never one that was sent before they arrived", async () => {
  const { clock, state, read, reply } = setUp();
  const early = [read(), read()];
  await clock.advance(10);
  const late = read();
  await reply();
  assert.deepEqual([early, late, state.requests.length], [[{ isCurrent: true }, { isCurrent: true }], {}, 1]);
  await reply();
  assert.deepEqual(late, { isCurrent: true });
});

Deno.test("a read waits until the leader's index is applied, and fails if a snapshot is being installed", async () => {
  const { clock, state, applier, applied, read, reply } = setUp();
  state.index = 7;
  const waiting = read();
  await reply();
  assert.deepEqual(waiting, {});
  applier.applied = 7;
  applied.resolve();
  await clock.advance(1);
  assert.deepEqual(waiting, { isCurrent: true });
  const interrupted = read();
  await clock.advance(10);
  applier.isHeld = true;
  await reply();
  assert.deepEqual(interrupted, { isCurrent: false });
});

Deno.test("a read fails if the leader refuses, or its heartbeat round fails", async () => {
  const { state, read, reply } = setUp();
  const cases = [[undefined, 5, false], ["needs round", undefined, false], ["needs round", 5, true]] as const;
  for (const [index, confirmed, isCurrent] of cases) {
    Object.assign(state, { index, confirmed });
    const result = read();
    await reply();
    assert.deepEqual(result, { isCurrent });
  }
});

Deno.test("a late reply does not confirm the next request", async () => {
  const { clock, follower, read, reply } = setUp();
  const aborted = read();
  await clock.advance(10);
  follower.abort();
  const next = read();
  await reply();
  assert.deepEqual([aborted, next], [{ isCurrent: false }, {}]);
});

Deno.test("a silent leader or a lagging follower fails the read, and suspends reads for a while", async () => {
  for (const isSilent of [true, false]) {
    const { clock, state, follower, read, reply } = setUp();
    state.index = 7;
    const result = read();
    if (!isSilent) await reply();
    await clock.advance(300);
    assert.deepEqual([result, follower.isAvailable], [{ isCurrent: false }, false]);
    await clock.advance(1_000);
    assert.equal(follower.isAvailable, true);
  }
});

Deno.test("the leader sends a reader what it lacks at once, unless it refuses the read", async () => {
  for (const [index, isBehind, scheduled] of [[5, true, 1], [5, false, 0], [undefined, true, 0]] as const) {
    const { state, read, reply } = setUp();
    Object.assign(state, { index, isBehind });
    read();
    await reply();
    assert.equal(state.scheduled, scheduled);
  }
});

Deno.test("a confirmation waits until its index is applied", async () => {
  const { clock, state, applied, follower } = setUp();
  state.confirmed = 7;
  const results: boolean[] = [];
  void follower.confirm().then((leads) => results.push(leads));
  await clock.advance(10);
  assert.deepEqual(results.length, 0);
  applied.resolve();
  await clock.advance(1);
  assert.deepEqual(results, [true]);
});
