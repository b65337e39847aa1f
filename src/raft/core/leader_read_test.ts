import assert from "node:assert/strict";
import { form, type Node, settleBut, TIMEOUTS } from "../../../tests/support/core_nodes.ts";

const timeouts = { ...TIMEOUTS, heartbeatInterval: 8 };

/** Delivers everything but the messages of `silent`, and returns who was sent a heartbeat. */
function askedWithout(silent: string, nodes: Node[]): string[] {
  const asked: string[] = [];
  settleBut(({ kind, from, to }) => {
    if (kind === "heartbeat") asked.push(to);
    return from === silent;
  }, ...nodes);
  return asked;
}

function clusterAfterRead(): { a: Node; nodes: Node[]; confirmed: () => number } {
  const nodes = form(["a", "b", "c"], { timeouts });
  const a = nodes[0]!;
  a.raft.read();
  assert.deepEqual(askedWithout("b", nodes), ["b", "c"]);
  return {
    a,
    nodes,
    confirmed: () => a.readies.flatMap(({ reads }) => reads).filter(({ index }) => index !== undefined).length,
  };
}

Deno.test("a read that follows another closely asks only the followers that confirmed that one", () => {
  const { a, nodes, confirmed } = clusterAfterRead();
  a.raft.read();
  assert.deepEqual([askedWithout("", nodes), confirmed()], [["c"], 2]);
  a.tick(2);
  a.raft.read();
  assert.deepEqual([askedWithout("", nodes), confirmed()], [["b", "c"], 3]);
});

Deno.test("if those followers are silent, the read stays unconfirmed until all are asked two ticks later", () => {
  const { a, nodes, confirmed } = clusterAfterRead();
  a.raft.read();
  assert.deepEqual([askedWithout("c", nodes), confirmed()], [["c"], 1]);
  a.tick(2);
  assert.deepEqual([askedWithout("c", nodes), confirmed()], [["b", "c"], 2]);
});

Deno.test("constant reads do not keep heartbeats from the other followers", () => {
  const { a, nodes } = clusterAfterRead();
  let heartbeats = 0;
  for (let tick = 0; tick < 3 * timeouts.heartbeatInterval; tick++) {
    a.tick(1);
    a.raft.read();
    heartbeats += askedWithout("b", nodes).filter((id) => id === "b").length;
  }
  assert.equal(heartbeats, 3);
});
