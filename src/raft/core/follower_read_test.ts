import assert from "node:assert/strict";
import { bytes, form, type Node, settle, settleBut } from "../../../tests/support/raft/core_nodes.ts";

function indexFor({ raft }: Node, id: string, term = raft.term) {
  const { incarnation } = raft.status().membership.membership.members.find((member) => member.id === id)!;
  return raft.readIndexFor(id, incarnation, term);
}

Deno.test("a leader and the follower that asks confirm a read by themselves only if they are a quorum", () => {
  const [a, b] = form(["a", "b", "c"]) as [Node, Node];
  assert.equal(indexFor(a, "b"), a.raft.status().commit);
  assert.equal(indexFor(form(["a", "b", "c", "d", "e"])[0]!, "b"), "needs round");
  assert.equal(indexFor(b, "c"), undefined);
});

Deno.test("a follower of another term or incarnation gets no read index", () => {
  const [a] = form(["a", "b", "c"]) as [Node];
  const { term } = a.raft;
  const refused = [indexFor(a, "b", term + 1), indexFor(a, "b", term - 1), a.raft.readIndexFor("b", "wiped", term)];
  assert.deepEqual([...refused, a.raft.readIndexFor("x", "", term)], [undefined, undefined, undefined, undefined]);
});

Deno.test("a new leader gives no read index before it has committed in its term", () => {
  const nodes = form(["a", "b", "c"]);
  const [a, b] = nodes as [Node, Node];
  a.raft.transfer("b");
  settleBut(({ kind, from }) => kind === "append" && from === "b", ...nodes);
  assert.deepEqual([b.raft.role, indexFor(b, "c")], ["leader", undefined]);
});

Deno.test("a follower that has asked learns the commit index without waiting for a tick", () => {
  const nodes = form(["a", "b", "c"]);
  const [a, b] = nodes as [Node, Node];
  a.raft.propose("operations", [bytes(1)]);
  settle(...nodes);
  const { commit } = a.raft.status();
  assert.deepEqual([b.raft.status().commit, a.raft.catchUp("b")], [commit - 1, true]);
  settle(...nodes);
  assert.deepEqual([b.raft.status().commit, a.raft.catchUp("b")], [commit, false]);
});
