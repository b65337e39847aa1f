import assert from "node:assert/strict";
import { stateOf, summaryOf } from "../../../tests/support/raft/core_nodes.ts";
import { PlayedNode } from "../../../tests/support/raft/played_peers.ts";
import type { CoreOptions } from "./core_options.ts";
import { Follower } from "./follower.ts";
import type { Message } from "./messages.ts";

/** Node a in term 3, whose log has the terms 1, 2 and 2. `step` passes it a message of leader b. */
function setUp(options: Partial<CoreOptions> = {}) {
  const hardState = { term: 3, vote: "" };
  const state = stateOf({ founders: ["a", "b", "c"], hardState, log: summaryOf(1, 2, 2), ...options });
  const follower = state.role = new Follower(state, 20);
  const step = (body: object) => {
    follower.step({ from: "b", expected: "a0", term: 3, ...body } as Message);
    return state.outbox.takeMessages().map(({ message }) => message as Message & Record<string, unknown>);
  };
  const append = (prevIndex: number, prevTerm: number, fields: object = {}) =>
    step({ kind: "append", sequence: 7, commit: 0, comparison: 0, entries: [], prevIndex, prevTerm, ...fields });
  const heartbeat = (commit: number, commitTerm: number, fields: object = {}) =>
    step({ kind: "heartbeat", round: 1, sentAt: 0, successor: "", commit, commitTerm, ...fields });
  return { state, follower, step, append, heartbeat };
}

Deno.test("a refusal tells where the conflicting term begins, or where the log ends", () => {
  const { append } = setUp();
  const refusal = (prevIndex: number) => {
    const { sequence, comparison, conflictTerm, conflictIndex, lastIndex } = append(prevIndex, 3)[0]!;
    return [sequence, comparison, conflictTerm, conflictIndex, lastIndex];
  };
  assert.deepEqual([refusal(3), refusal(9)], [[7, 0, 2, 2, 3], [7, 0, 0, 4, 3]]);
});

Deno.test("entries with a gap, a falling term or a later term than their message are ignored", () => {
  for (const entries of [[[5, 3]], [[4, 1]], [[4, 3], [5, 2]], [[4, 4]]]) {
    const { state, append } = setUp();
    const replies = append(3, 2, { entries: entries.map(([index, term]) => ({ kind: "no-op", index, term })) });
    assert.deepEqual([replies, state.log.lastIndex], [[], 3]);
  }
});

Deno.test("a distrusted follower requests a comparison until an append echoes it, and again after a new loss", () => {
  const { state, append, heartbeat } = setUp({ distrustLog: true });
  const requests = (commit = 0) =>
    heartbeat(commit, 0).flatMap((sent) => sent.kind === "append refusal" ? [sent.prevIndex, sent.lastIndex] : []);
  assert.deepEqual(requests(), [4, 0]);
  append(2, 2);
  assert.deepEqual(requests(), [4, 2]);
  append(2, 2, { comparison: state.comparison });
  assert.deepEqual([requests(), requests(4), state.distrustLog], [[], [4, 2], true]);
});

Deno.test("a heartbeat that commits a missing or different entry reveals a loss to the bound incarnation", () => {
  const lastAfter = (commit: number, commitTerm: number, expected = "a0") => {
    const { state, heartbeat } = setUp();
    heartbeat(commit, commitTerm, { expected });
    return [state.log.commit, ...state.outbox.take(state.log, []).notices.map((each) => "last" in each && each.last)];
  };
  assert.deepEqual([lastAfter(3, 2), lastAfter(3, 0), lastAfter(4, 3, "")], [[3], [0], [0]]);
  assert.deepEqual([lastAfter(4, 3), lastAfter(3, 3)], [[0, 3], [0, 1]]);
});

Deno.test("a follower campaigns after its timeout, which a hint shortens and a stall prolongs", () => {
  const campaigns = (prepare: (follower: Follower) => void) => {
    const { state, follower, heartbeat } = setUp();
    const ticks: number[] = [];
    state.transitions.campaign = () => ticks.push(state.now);
    state.now = 5;
    heartbeat(0, 0);
    prepare(follower);
    for (; ticks.length < 2; state.now++) follower.tick();
    assert.equal(state.leader, "");
    return ticks;
  };
  assert.deepEqual(campaigns(() => {}), [25, 45]);
  assert.deepEqual([3, 30].map((ticks) => campaigns((follower) => follower.campaignWithin(ticks))[0]), [8, 25]);
  assert.deepEqual([3, 30].map((ticks) => campaigns((follower) => follower.delay(ticks))[0]), [25, 35]);
});

Deno.test("a restarted learner keeps its leader between heartbeats, and forgets it after the heartbeat timeout", () => {
  const learner = new PlayedNode("Abc");
  learner.hear("b", "heartbeat");
  assert.equal(learner.ticksUntil(() => learner.raft.leader === ""), 120);
});
