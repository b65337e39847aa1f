/** How the first leader establishes a cluster, and what a node recovers of it. */
import assert from "node:assert/strict";
import { EMPTY_LOG, summaryOf } from "../../../tests/support/raft/core_nodes.ts";
import { fieldsOf, markOf, membersOf, PlayedNode } from "../../../tests/support/raft/played_peers.ts";

const IDENTITY = "a".repeat(32);
const FOUNDER = { identity: "", founders: ["a", "b", "c"], applied: 0 };

/** The first leader of a, b and c, whose identity entry is not committed yet. */
function firstLeader() {
  const a = new PlayedNode("", { ...FOUNDER, log: EMPTY_LOG, hardState: { term: 0, vote: "" } });
  a.campaign().hear("b", "vote reply", { reason: "granted", forTerm: 1 });
  const hear: PlayedNode["hear"] = (from, kind, fields) => a.hear(from, kind, { identity: IDENTITY, ...fields });
  const bound = () => a.raft.status().membership.membership.members.map(({ incarnation }) => incarnation).join();
  return { a, hear, bound };
}

Deno.test("the first leader serves once a quorum is bound and has applied the identity", () => {
  for (const isBoundFirst of [true, false]) {
    const { a, hear } = firstLeader();
    hear("b", "append reply", { match: 1 });
    assert.deepEqual([a.raft.identity, a.readies.at(-1)!.identity], [IDENTITY, IDENTITY]);
    const bind = () => (a.tick(1), hear("b", "append reply", { match: 2 }), a.raft.leading);
    const apply = () => (hear("b", "heartbeat reply", { applied: 1 }), a.raft.leading);
    assert.deepEqual(isBoundFirst ? [bind(), apply()] : [apply(), bind()], [false, true]);
  }
});

Deno.test("a later leader serves once its first entry is applied, and a learner does not count", () => {
  const a = new PlayedNode("abcDE");
  a.appliesAtOnce = false;
  a.lead().raft.applied(4);
  for (const id of "de") a.hear(id, "heartbeat reply");
  assert.equal(a.raft.leading, false);
  a.hear("b", "heartbeat reply");
  assert.equal(a.raft.leading, true);
  const b = new PlayedNode();
  b.appliesAtOnce = false;
  b.lead().hear("b", "heartbeat reply");
  assert.deepEqual([b.raft.leading, (b.raft.applied(4), b.raft.leading)], [false, true]);
});

Deno.test("a founder is bound to the first incarnation that replies, or to the one that asks to join", () => {
  const { a, hear, bound } = firstLeader();
  hear("b", "append reply", { match: 0 });
  hear("b", "append reply", { match: 1, incarnation: "b1" });
  assert.equal(a.raft.status().commit, 0);
  hear("b", "append reply", { match: 1 });
  a.tick(1);
  assert.deepEqual([bound(), a.raft.peers.map(({ incarnation, match }) => incarnation + match)], ["a0,b0,", [
    "b01",
    "0",
  ]]);
  hear("b", "append reply", { match: 2 });
  a.tick(1);
  hear("c", "append reply", { match: 2 });
  const removal = a.raft.changeMembership({ kind: "remove", id: "b", force: false });
  assert.deepEqual([a.raft.lastIndex, removal], [2, { kind: "refused", reason: "quorum at risk" }]);
  a.raft.changeMembership({ kind: "add", id: "c", incarnation: "c1" });
  assert.deepEqual([bound(), a.raft.peers[1]!.match, a.raft.voters], ["a0,b0,c1", 0, 3]);
});

Deno.test("a restarted founder sends the identity in its log, and adopts it when that entry is committed", () => {
  const a = new PlayedNode("", { ...FOUNDER, log: { ...summaryOf(1, 1), identityIndex: 2, identityInLog: "x" } });
  const headerAfter = (commit: number) =>
    fieldsOf(a.hear("b", "heartbeat", { commit, commitTerm: 1 }), "identity", "founders");
  assert.deepEqual([headerAfter(1), a.raft.identity], [["x", "a,b,c"], ""]);
  assert.deepEqual([headerAfter(2), a.raft.identity], [["x", ""], "x"]);
});

Deno.test("a restarted node reports its leader once, and guards a lease that it may have extended", () => {
  const guardOf = (node: PlayedNode) => fieldsOf(node.hear("c", "pre-vote"), "guardTicks", "guardLeader");
  const a = new PlayedNode();
  assert.deepEqual(guardOf(a), [58, ""]);
  a.tick(2);
  for (let i = 0; i < 2; i++) a.hear("b", "heartbeat");
  assert.deepEqual(a.readies.flatMap(({ roleChange }) => roleChange ?? []), [{
    role: "follower",
    term: 1,
    leader: "b",
  }]);
  assert.deepEqual(guardOf(a), [58, "b"]);
  assert.deepEqual(guardOf(new PlayedNode("", { ...FOUNDER, log: EMPTY_LOG, hardState: { term: 0, vote: "" } })), [
    0,
    "",
  ]);
});

Deno.test("a node that restarts from a snapshot has nothing to write or apply, and takes the newest members", () => {
  const memberships = [{ index: 4, membership: membersOf("abcd") }];
  const log = { ...EMPTY_LOG, baseIndex: 3, baseTerm: 1, lastIndex: 4, runs: [{ from: 4, term: 1 }], memberships };
  const { raft } = new PlayedNode("", { log: { ...log, snapshot: markOf(3) }, applied: 0 });
  const { commit, applied, durableIndex } = raft.status();
  assert.deepEqual([raft.hasReady, commit, applied, durableIndex, raft.voters], [false, 3, 3, 4, 4]);
});
