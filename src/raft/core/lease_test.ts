import assert from "node:assert/strict";
import { stateOf } from "../../../tests/support/raft/core_nodes.ts";
import { Lease } from "./lease.ts";
import type { NodeState } from "./node_state.ts";
import { DEFAULT_LIMITS } from "./core_options.ts";
import { Progress } from "./progress.ts";

const TIMEOUTS = {
  heartbeatTimeout: 200,
  electionTimeout: 200,
  leaseTimeout: 100,
  heartbeatInterval: 20,
  commitInterval: 10,
  appendDelay: 0,
};

function setUp(quietUntil = 0): { state: NodeState; peers: Map<string, Progress>; lease: Lease } {
  const state = stateOf({ founders: ["a", "b", "c"], timeouts: TIMEOUTS, now: 1_000 });
  const member = (id: string) => new Progress({ id, incarnation: "", voter: true }, 1, 0, DEFAULT_LIMITS);
  const peers = new Map(["b", "c"].map((id) => [id, member(id)]));
  return { state, peers, lease: new Lease(state, peers, [{ from: "b", guardUntil: quietUntil, guardLeader: "old" }]) };
}

function readsOf(state: NodeState): unknown[] {
  return [...state.outbox.take(state.log, []).reads];
}

Deno.test("the lease runs from when the round was sent, less the drift, once a quorum has replied", () => {
  const { state, peers, lease } = setUp();
  const round = lease.startRound(true);
  state.now = 1_030;
  lease.update();
  assert.equal(lease.until, 0);
  lease.replied(peers.get("b")!, round, 1_000);
  lease.update();
  assert.equal(lease.until, 1_090);
});

Deno.test("after a break only rounds that were sent later count", () => {
  const { state, peers, lease } = setUp();
  const round = lease.startRound(true);
  state.now = 1_050;
  lease.break();
  lease.replied(peers.get("b")!, round, 1_000);
  lease.update();
  assert.equal(lease.until, 0);
  lease.replied(peers.get("b")!, lease.startRound(true), 1_050);
  lease.update();
  assert.equal(lease.until, 1_140);
});

Deno.test("there is no lease before the one of an earlier leader is over", () => {
  const { state, peers, lease } = setUp(1_060);
  lease.replied(peers.get("b")!, lease.startRound(true), 1_000);
  lease.update();
  assert.equal(lease.until, 0);
  state.now = 1_060;
  assert.equal(lease.until, 1_090);
});

Deno.test("replies to rounds that were never sent are ignored", () => {
  const { peers, lease } = setUp();
  lease.startRound(true);
  lease.replied(peers.get("b")!, 9, 1_000);
  lease.replied(peers.get("c")!, 1, 5_000);
  lease.update();
  assert.equal(lease.until, 0);
});

Deno.test("a read is confirmed by a round that began after it, and not before the term is committed", () => {
  const { state, peers, lease } = setUp();
  const early = lease.startRound(true);
  lease.read(1);
  assert(lease.wantsRound);
  lease.replied(peers.get("b")!, early, 1_000);
  lease.update();
  assert.deepEqual(readsOf(state), []);
  lease.startRound(false);
  assert(lease.wantsRound, "no entry of the term is committed");
  const round = lease.startRound(true);
  assert(!lease.wantsRound);
  lease.read(2);
  assert(!lease.wantsRound, "a round is in flight: the next one is for later reads");
  lease.replied(peers.get("c")!, round, 1_000);
  lease.update();
  assert.deepEqual(readsOf(state), [{ read: 1, index: 0 }]);
  lease.end();
  assert.deepEqual(readsOf(state), [{ read: 2, index: undefined }]);
});

Deno.test("reads that wait are bounded", () => {
  const { state, lease } = setUp();
  for (let read = 1; read <= 10_002; read++) lease.read(read);
  assert.deepEqual(readsOf(state), [{ read: 10_001, index: undefined }, { read: 10_002, index: undefined }]);
});
