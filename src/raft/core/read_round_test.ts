import assert from "node:assert/strict";
import { bytes, form, type Node, settle } from "../../../tests/support/raft/core_nodes.ts";

/** Starts a read and its round. `reply` returns the reads that a follower's reply confirms. */
function startRead({ raft }: Node, isLinked: (id: string) => boolean = () => true) {
  const read = raft.read();
  const started = raft.startReadRound(isLinked);
  const reply = (id: string, { incarnation = `${id}0`, term = raft.term, round = started?.round ?? 0 } = {}) =>
    raft.confirmRound(id, incarnation, term, round);
  return { confirmed: [{ read, index: raft.status().commit }], started, reply };
}

Deno.test("a read round asks as few followers as a quorum needs, and sends no heartbeats", () => {
  const [a] = form(["a", "b", "c", "d", "e"]) as [Node];
  const { confirmed, started, reply } = startRead(a, (id) => id !== "b");
  assert.deepEqual([started?.voters, a.raft.hasReady], [["c", "d"], false]);
  assert.deepEqual([reply("c"), reply("c"), reply("d")], [[], [], confirmed]);
});

Deno.test("a reply of another term, incarnation or round confirms no read", () => {
  const [a] = form(["a", "b", "c"]) as [Node];
  const { confirmed, started, reply } = startRead(a);
  const [term, round] = [a.raft.term, started!.round];
  const wrong = [{ term: term - 1 }, { term: term + 1 }, { incarnation: "wiped" }, { round: round - 1 }, {
    round: round + 1,
  }];
  assert.deepEqual([...wrong.flatMap((each) => reply("b", each)), ...reply("x")], []);
  assert.deepEqual(reply("b"), confirmed);
});

Deno.test("a follower confirms no round of a leader that it has replaced", () => {
  const nodes = form(["a", "b", "c"]);
  const [a, , c] = nodes as [Node, Node, Node];
  const { term } = a.raft;
  assert.equal(c.raft.mayConfirm(term), true);
  a.raft.transfer("b");
  settle(...nodes);
  assert.equal(c.raft.mayConfirm(term), false);
});

Deno.test("a read round does not extend the lease", () => {
  const [a] = form(["a", "b", "c"]) as [Node];
  const { leaseUntil } = a.raft;
  a.tick(1);
  const { confirmed, reply } = startRead(a);
  assert.deepEqual([reply("b"), a.raft.leaseUntil], [confirmed, leaseUntil]);
});

Deno.test("heartbeats confirm a read if the followers are busy or not linked", () => {
  for (const isBusy of [true, false]) {
    const nodes = form(["a", "b", "c"]);
    const [a] = nodes as [Node];
    if (isBusy) a.raft.propose("operations", [bytes(1)]);
    a.perform();
    const { confirmed, started } = startRead(a, () => isBusy);
    settle(...nodes);
    assert.deepEqual([started, a.readies.flatMap(({ reads }) => reads)], [undefined, confirmed]);
  }
});
