import assert from "node:assert/strict";
import { stateOf } from "../../../tests/support/raft/core_nodes.ts";
import type { Entry } from "./messages.ts";
import { DEFAULT_LIMITS } from "./core_options.ts";
import { Progress } from "./progress.ts";
import { announce } from "./replication.ts";

const limits = { ...DEFAULT_LIMITS, windowMessages: 2, windowBytes: 1_000 };

function progress(next = 1): Progress {
  return new Progress({ id: "b", incarnation: "b0", voter: true }, next, 0, limits);
}

function entries(from: number, count: number, size = 1): Entry[] {
  return Array.from({ length: count }, (_, i) => {
    return { kind: "operations", index: from + i, term: 1, payload: new Uint8Array(size) };
  });
}

const membership = { index: 0, membership: { members: [] } };

Deno.test("a probe has one append in flight until it gets a reply", () => {
  const peer = progress(5);
  peer.sent(entries(5, 1), 0);
  assert(peer.paused);
  assert.equal(peer.next, 5, "nothing is taken for granted");
  peer.accepted(4);
  assert.equal(peer.state, "replicate");
  assert.equal(peer.next, 5);
  assert(!peer.paused);
});

Deno.test("only the reply to a later heartbeat marks a probe as lost", () => {
  const peer = progress(5);
  peer.sentRound = 7;
  peer.sent(entries(5, 1), 0);
  peer.replied(7);
  assert(peer.paused);
  peer.replied(8);
  assert(!peer.paused);
});

Deno.test("replicating pauses when the window is full of messages or of bytes", () => {
  const peer = progress();
  peer.accepted(0);
  peer.sent(entries(1, 1), 0);
  assert(!peer.paused);
  peer.sent(entries(2, 3), 0);
  assert(peer.paused);
  assert.equal(peer.next, 5);
  peer.accepted(1);
  assert(!peer.paused);
  peer.sent(entries(5, 1, 2_000), 0);
  assert(peer.paused);
  peer.accepted(5);
  assert.equal(peer.bytesInFlight, 0);
  assert.equal(peer.messagesInFlight, 0);
});

Deno.test("acknowledgements never lower match, and next stays above it", () => {
  const peer = progress();
  peer.accepted(7);
  assert(!peer.accepted(3));
  assert.deepEqual([peer.match, peer.next], [7, 8]);
  peer.probe(2);
  assert.equal(peer.next, 8);
});

Deno.test("an announced snapshot pauses replication until it is installed", () => {
  const peer = progress(3);
  peer.announce({ index: 10, term: 1, membership, identity: "" }, 5);
  assert(peer.paused);
  peer.accepted(4);
  assert.equal(peer.state, "snapshot");
  peer.accepted(10);
  assert.deepEqual([peer.state, peer.next], ["replicate", 11]);
});

Deno.test("a snapshot that is announced again is the same, unless it could not be installed", () => {
  const state = stateOf({ founders: ["a", "b"], limits });
  const peer = progress(3);
  const mark = (index: number) => ({ index, term: 1, membership, identity: "" });
  const announced = () => {
    announce(state, peer);
    const message = state.outbox.take(state.log, []).messages.at(-1)!.message;
    return message.kind === "snapshot announce" ? message.snapshot.index : 0;
  };
  state.log.snapshot = mark(10);
  assert.equal(announced(), 10);
  state.log.snapshot = mark(20);
  assert.equal(announced(), 10);
  peer.installFailed = true;
  assert.equal(announced(), 20);
});

Deno.test("a refusal proves a loss only if its append was sent after the acknowledgement", () => {
  const peer = progress();
  peer.sequence = 3;
  peer.accepted(5);
  assert(!peer.isAfterMatch(3));
  assert(peer.isAfterMatch(4));
  peer.forget(2);
  assert.deepEqual([peer.match, peer.next, peer.state], [2, 3, "probe"]);
});

Deno.test("a member that has installed a snapshot and falls behind again gets the newest one", () => {
  const [state, peer] = [stateOf({ founders: ["a", "b"], limits }), progress(3)];
  for (const index of [10, 20]) {
    state.log.snapshot = { index, term: 1, membership, identity: "" };
    announce(state, peer);
    assert.equal(peer.announced?.index, index);
    peer.accepted(index);
  }
});
