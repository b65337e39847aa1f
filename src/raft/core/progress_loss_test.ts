/** What the leader remembers of a member's lost entries, and what each change of its state resets. */
import assert from "node:assert/strict";
import { markOf } from "../../../tests/support/raft/played_peers.ts";
import { DEFAULT_LIMITS } from "./core_options.ts";
import { Progress } from "./progress.ts";

/** A member that holds five entries, with the sixth in flight. */
function replicating(): Progress {
  const peer = new Progress({ id: "b", incarnation: "b0", voter: true }, 9, 0, DEFAULT_LIMITS);
  Object.assign(peer, { sequence: 7, sentRound: 3, isReviewed: true, hasReportedRoom: true, waitsSince: 1 });
  peer.accepted(5);
  peer.sent([{ kind: "no-op", index: 6, term: 1 }], 4);
  return peer;
}

Deno.test("a member that begins to replicate is steady from then on, and its room is reviewed again", () => {
  const { steadySince, isReviewed, hasReportedRoom, waitsSince, sentCommit, next, bytesInFlight } = replicating();
  assert.deepEqual([steadySince, isReviewed, hasReportedRoom, waitsSince], [7, false, true, undefined]);
  assert.deepEqual([sentCommit, next, bytesInFlight], [4, 7, 32]);
});

Deno.test("a member that is unaware of its loss waits for a later heartbeat, and the loss ends when it has caught up", () => {
  const peer = replicating();
  peer.forgetUnnoticed(2);
  peer.accepted(2);
  peer.replied(3);
  assert.deepEqual([peer.state, peer.paused, peer.next, peer.lost], ["probe", true, 3, 5]);
  peer.replied(4);
  assert.deepEqual([peer.accepted(2), peer.state], [false, "replicate"]);
  assert.deepEqual([4, 5].map((match) => (peer.accepted(match), peer.lost)), [5, 0]);
});

Deno.test("a probe empties the window, so that later acknowledgements release only later appends", () => {
  const peer = replicating();
  peer.probe(6);
  assert.deepEqual([peer.messagesInFlight, peer.bytesInFlight], [0, 0]);
  peer.accepted(5);
  peer.sent([{ kind: "facts", index: 6, term: 1, payload: new Uint8Array(9) }], 4);
  peer.accepted(6);
  assert.deepEqual([peer.messagesInFlight, peer.bytesInFlight], [0, 0]);
});

Deno.test("an announcement empties the window and forgets a failure, and ends with a probe or the installation", () => {
  for (const end of [(peer: Progress) => peer.probe(6), (peer: Progress) => peer.accepted(9)]) {
    const peer = Object.assign(replicating(), { installFailed: true });
    peer.announce(markOf(9), 4);
    peer.accepted(8);
    assert.deepEqual([peer.state, peer.installFailed, peer.announcedAt, peer.next], ["snapshot", false, 4, 10]);
    end(peer);
    assert.deepEqual([peer.announced, peer.paused], [undefined, false]);
  }
});
