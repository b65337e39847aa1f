/** The replies of a voter, and the timing of a candidate. */
import assert from "node:assert/strict";
import { make } from "../../../tests/support/raft/core_nodes.ts";
import { fieldsOf, PlayedNode, routes } from "../../../tests/support/raft/played_peers.ts";

function reason(node: PlayedNode, from: string, kind: "vote" | "pre-vote", fields: object = {}): unknown {
  return fieldsOf(node.hear(from, kind, fields), "reason")[0];
}

Deno.test("a node votes once per term, durably, and never in an earlier term or for a shorter log", () => {
  const a = new PlayedNode();
  assert.deepEqual([reason(a, "b", "vote", { term: 2, lastIndex: 2 }), a.raft.term], ["log older", 2]);
  assert.equal(reason(a, "b", "vote", { term: 1 }), "voted");
  assert.equal(reason(a, "c", "pre-vote", { term: 1 }), "granted");
  assert.deepEqual([reason(a, "b", "vote"), a.readies.at(-1)!.hardState], ["granted", { term: 2, vote: "b" }]);
  assert.deepEqual([reason(a, "b", "vote"), a.readies.at(-1)!.hardState], ["granted", undefined]);
  assert.equal(reason(a, "c", "vote"), "voted");
  const preVotes = [["b", 0], ["b", 1], ["c", 1], ["c", 2]] as const;
  const reasons = preVotes.map(([from, term]) => reason(a, from, "pre-vote", { term }));
  assert.deepEqual(reasons, ["voted", "granted", "voted", "granted"]);
  assert.equal(reason(a, "c", "vote", { identity: "" }), "not same cluster");
});

Deno.test("a live leader blocks votes until the heartbeat timeout, unless it hands over or both suspect it", () => {
  const a = new PlayedNode("abc", { random: { below: (bound) => bound - 1 } }).follow("b");
  assert.deepEqual([reason(a, "c", "vote", { term: 2, hint: true }), a.raft.term], ["leader known", 1]);
  assert.deepEqual([reason(a, "c", "pre-vote"), a.notices.length], ["leader known", 0]);
  assert.equal(reason(a, "c", "pre-vote", { hint: true }), "leader known");
  assert.deepEqual(a.notices, [{ kind: "check leader", leader: "b" }]);
  a.raft.setElectable(false);
  assert.equal(a.ticksUntil(() => reason(a, "c", "pre-vote") === "granted"), 120);
  assert.equal(reason(new PlayedNode().follow("b"), "c", "vote", { term: 2, transfer: true }), "granted");
  const leader = new PlayedNode().lead();
  assert.deepEqual([reason(leader, "c", "pre-vote", { hint: true }), leader.notices], ["leader known", []]);
});

Deno.test("a founder votes for a fellow founder, but not in a cluster that has formed without it", () => {
  const ask = (founders: string[], fields: object) => {
    const a = make("a", { founders });
    const header = { from: "b", incarnation: "b0", to: "a", expected: "", identity: "", founders: "", term: 0 };
    a.raft.step({ ...header, kind: "pre-vote", lastIndex: 0, lastTerm: 0, hint: false, ...fields });
    a.perform();
    return fieldsOf(a.take(), "reason")[0];
  };
  const [ab, formed] = [["a", "b"], { identity: "x" }];
  assert.deepEqual([ask(ab, { ...formed, founders: "a,b" }), ask(ab, {}), ask([], { expected: "a0" })], [
    "granted",
    "granted",
    "granted",
  ]);
  assert.deepEqual([ask(ab, formed), ask([], {})], ["blank", "blank"]);
});

Deno.test("a refused stranger is told of its removal if its log lacks that entry, and reports it once", () => {
  const a = new PlayedNode().follow("b");
  const replies = (from: string, fields: object) => routes(a.hear(from, "pre-vote", { lastIndex: 0, ...fields }));
  assert.equal(replies("d", {}), "pre-vote reply d, removed d");
  for (const fields of [{ lastIndex: 1 }, { identity: "" }]) assert.equal(replies("d", fields), "pre-vote reply d");
  assert.equal(replies("c", {}), "pre-vote reply c");
  for (const index of [1, 2, 3]) a.hear("b", "removed", { index });
  assert.deepEqual(a.notices, [{ kind: "removed", index: 2 }]);
});

Deno.test("messages for another node, from this node, or from a leader without the identity are dropped", () => {
  const a = new PlayedNode();
  for (const fields of [{ to: "c" }, { from: "a" }, { expected: "a1" }, { identity: "" }]) {
    assert.deepEqual([a.hear("b", "heartbeat", { term: 5, ...fields }), a.raft.term], [[], 1]);
  }
  a.hear("b", "pre-vote reply", { term: 5, reason: "not same cluster" });
  assert.equal(a.raft.term, 1);
  a.hear("b", "append reply", { term: 5 });
  assert.deepEqual([a.raft.term, a.raft.leader], [5, ""]);
  for (const kind of ["append", "heartbeat", "snapshot announce", "timeout now"] as const) {
    assert.deepEqual(fieldsOf(a.hear("b", kind, { term: 4 }), "kind", "term"), ["heartbeat reply", 5]);
  }
  assert.deepEqual(a.hear("b", "append reply", { term: 4 }), []);
});

Deno.test("followers of a leader that is gone campaign one after another, in the order of the members", () => {
  for (const [id, ticks] of [["a", 1], ["c", 4], ["d", 8]] as const) {
    const [told, suspecting] = [1, 2].map(() => new PlayedNode("abcd", { id }).follow("b")) as [PlayedNode, PlayedNode];
    told.hear("b", "goodbye", { guardTicks: 2 });
    suspecting.raft.leaderGone("b");
    const [reply] = told.hear("e", "pre-vote", { identity: "" });
    assert.deepEqual(fieldsOf([reply!], "guardTicks", "guardLeader"), [2, ""]);
    for (const node of [told, suspecting]) {
      assert.deepEqual([node.ticksTo("pre-vote"), fieldsOf(node.take(), "hint")], [ticks, [true, true, true]]);
      assert.equal(node.raft.leader, "");
    }
  }
  const a = new PlayedNode().follow("b");
  a.raft.leaderGone("c");
  a.hear("c", "goodbye");
  a.hear("b", "goodbye", { term: 0 });
  a.hear("c", "timeout now");
  assert.equal(a.ticksTo("pre-vote"), 120);
});

Deno.test("a goodbye frees a follower's vote at once, and a later heartbeat ends the suspicion", () => {
  const a = new PlayedNode().campaign();
  a.hear("b", "goodbye");
  a.follow("b").hear("b", "goodbye");
  assert.equal(reason(a, "c", "pre-vote"), "granted");
  assert.equal(reason(a.follow("b"), "c", "pre-vote", { hint: true }), "leader known");
});

Deno.test("a node defers once per leader to a rival that it has granted a pre-vote", () => {
  const suspecting = (id: string) => {
    const node = new PlayedNode("abc", { id }).follow("b");
    node.raft.leaderGone("b");
    return node;
  };
  const c = suspecting("c");
  for (let round = 0; round < 2; round++) {
    c.hear("a", "pre-vote", { hint: true });
    c.tick(2);
    c.hear("a", "pre-vote", { hint: true });
    assert.equal(c.ticksTo("pre-vote"), 4);
    c.follow("b").raft.leaderGone("b");
  }
  for (const [id, rival, role, ticks] of [["c", "a", "follower", 6], ["a", "c", "pre-candidate", 3]] as const) {
    const node = suspecting(id);
    node.ticksTo("pre-vote");
    node.hear(rival, "pre-vote", { hint: true });
    assert.deepEqual([node.raft.role, node.ticksTo("pre-vote")], [role, ticks]);
  }
});

Deno.test("a pre-vote is repeated after a quarter of the election timeout, and a vote after all of it", () => {
  const a = new PlayedNode("abcD");
  assert.deepEqual([a.ticksTo("pre-vote"), routes(a.take()), a.ticksTo("pre-vote")], [3, "pre-vote b, pre-vote c", 30]);
  assert.deepEqual(a.readies.at(-1)!.roleChange, { role: "pre-candidate", term: 1, leader: "" });
  a.hear("b", "pre-vote", { lastIndex: 0 });
  assert.equal(a.ticksTo("pre-vote"), 3, "a rival with a shorter log cannot win");
  a.campaign().hear("b", "pre-vote", { lastIndex: 0 });
  assert.equal(a.ticksTo("pre-vote"), 120);
  a.raft.setElectable(false);
  assert.equal(a.ticksUntil(() => a.raft.role === "follower"), 30);
});

Deno.test("a candidate counts each voter once, for its own term and its bound incarnation, and its own vote once durable", () => {
  const a = new PlayedNode("abcdE");
  a.slowDisk = true;
  a.campaign("bc");
  const grant = (from: string, fields = {}) => {
    a.hear(from, "vote reply", { reason: "granted", forTerm: 2, ...fields });
    return a.raft.role;
  };
  a.hear("d", "pre-vote reply", { reason: "granted", forTerm: 2 });
  const roles = [grant("b"), grant("b"), grant("e"), grant("d", { forTerm: 1 }), grant("d", { incarnation: "d1" })];
  assert.deepEqual(new Set([...roles, grant("c", { term: 1 })]), new Set(["candidate"]));
  a.flush();
  assert.deepEqual([a.raft.role, a.raft.leader, a.raft.wasHandedOver], ["leader", "a", false]);
  assert.deepEqual(a.raft.takeReady().roleChange, { role: "leader", term: 2, leader: "a" });
});

Deno.test("a refusal shortens a candidate's wait, more so for earlier members, and a lost majority ends it", () => {
  const refusal = { reason: "voted", forTerm: 2 };
  for (const [id, refusing, role, ticks] of [["a", "b", "candidate", 30], ["c", "b", "candidate", 42]] as const) {
    const node = new PlayedNode("abc", { id }).campaign();
    node.tick(2);
    node.hear(refusing, "vote reply", refusal);
    assert.deepEqual([node.raft.role, node.ticksTo("pre-vote")], [role, ticks]);
  }
  const a = new PlayedNode().campaign();
  for (const id of "bc") a.hear(id, "vote reply", refusal);
  assert.deepEqual([a.raft.role, a.ticksTo("pre-vote")], ["follower", 42]);
  const revised = new PlayedNode("abcd").campaign("bc");
  revised.hear("b", "vote reply", refusal);
  revised.hear("b", "vote reply", { ...refusal, reason: "granted" });
  revised.hear("c", "vote reply", refusal);
  assert.equal(revised.raft.role, "candidate");
});

Deno.test("a candidate follows the leader of its term, and handles that leader's message", () => {
  const a = new PlayedNode().campaign();
  assert.deepEqual([routes(a.hear("c", "heartbeat")), a.raft.role, a.raft.leader], [
    "heartbeat reply c",
    "follower",
    "c",
  ]);
});

Deno.test("a follower campaigns at its leader's request, which is a handover unless the leader never served", () => {
  for (const unfinished of [false, true]) {
    const a = new PlayedNode().follow("b");
    assert.deepEqual(fieldsOf(a.hear("b", "timeout now", { unfinished }), "transfer", "term"), [true, 2, true, 2]);
    a.hear("b", "vote reply", { reason: "granted", forTerm: 2 });
    assert.deepEqual([a.raft.role, a.raft.wasHandedOver], ["leader", !unfinished]);
  }
});

Deno.test("a pause of more than half a lease, or a slow entry, postpones a follower's campaign", () => {
  for (const [pause, role] of [[25, "pre-candidate"], [26, "follower"]] as const) {
    const a = new PlayedNode();
    a.raft.tick(a.now = pause);
    assert.equal(a.raft.role, role);
    if (role === "follower") assert.equal(a.ticksTo("pre-vote"), 12);
  }
  const a = new PlayedNode().follow("b");
  a.raft.appliedSlowly(7, a.now + 9);
  assert.equal(a.ticksTo("pre-vote"), 136);
});

Deno.test("a node that has left does not campaign, and reports that its leader is silent", () => {
  const a = new PlayedNode().follow("b");
  a.raft.leave();
  assert.equal(a.ticksUntil(() => a.raft.leader === ""), 120);
  assert.deepEqual([a.readies.at(-1)!.roleChange, a.take()], [{ role: "follower", term: 1, leader: "" }, []]);
});

Deno.test("a follower skips publishes while its leader names another successor", () => {
  const a = new PlayedNode();
  const skips = (successor: string) => (a.hear("b", "heartbeat", { successor }), a.raft.skipsPublishes);
  assert.deepEqual([skips(""), skips("a"), skips("c")], [false, false, true]);
  a.hear("c", "vote", { term: 2, transfer: true });
  a.hear("c", "append", { prevIndex: 3, prevTerm: 1 });
  assert.equal(a.raft.skipsPublishes, false);
});
