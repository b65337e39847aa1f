/** The follower that buffers publishes for all others, and leads when the leader is gone. */
import assert from "node:assert/strict";
import { bytes, form, type Node, settle, TIMEOUTS } from "../../../tests/support/raft/core_nodes.ts";

const timeouts = { ...TIMEOUTS, heartbeatTimeout: 100, electionTimeout: 100, leaseTimeout: 50, heartbeatInterval: 10 };

/** Advances by `ticks` and delivers the messages between these nodes; all others are partitioned. */
function pass(ticks: number, ...nodes: Node[]): void {
  for (let i = 0; i < ticks; i += 5) {
    for (const node of nodes) node.tick(5);
    settle(...nodes);
  }
}

function cluster(): [Node, Node, Node] {
  return form(["a", "b", "c"], { timeouts }) as [Node, Node, Node];
}

function nonBufferingOf(...nodes: Node[]): boolean[] {
  return nodes.map(({ raft }) => raft.skipsPublishes);
}

Deno.test("the first follower becomes the preferred successor once it has buffered for long enough", () => {
  const nodes = cluster();
  pass(400, ...nodes);
  assert.deepEqual(nonBufferingOf(...nodes), [false, false, false]);
  pass(200, ...nodes);
  assert.deepEqual(nonBufferingOf(...nodes), [false, false, true]);
});

Deno.test("when the preferred successor fails, all followers buffer until another has buffered for long enough", () => {
  const [a, b, c] = cluster();
  pass(600, a, b, c);
  pass(100, a, c);
  assert.deepEqual(nonBufferingOf(a, c), [false, false]);
  pass(600, a, c);
  assert.deepEqual(nonBufferingOf(a, c), [false, false]);
  pass(100, a, b, c);
  assert.deepEqual(nonBufferingOf(a, b, c), [false, false, false]);
});

Deno.test("a new leader that did not buffer yields to the preferred successor and reports the unfinished transfer", () => {
  const [a, b, c] = cluster();
  pass(600, a, b, c);
  // Only the other one has the newest entry.
  a.raft.propose("operations", [bytes(1)]);
  settle(a, c);
  for (let i = 0; i < 100 && c.raft.role !== "leader" && b.raft.role !== "leader"; i++) pass(5, b, c);
  assert.equal(c.raft.role, "leader");
  assert.equal(c.raft.yield(), true);
  settle(b, c);
  assert.deepEqual([b.raft.role, c.raft.role], ["leader", "follower"]);
  assert.equal(b.raft.wasHandedOver, false);
  assert.equal(b.raft.yield(), false);
});

Deno.test("a preferred successor that has led since is not yielded to", () => {
  const [a, b, c] = cluster();
  pass(600, a, b, c);
  for (let i = 0; i < 100 && b.raft.role !== "leader"; i++) pass(5, b, c);
  pass(100, b, c);
  for (let i = 0; i < 100 && c.raft.role !== "leader"; i++) pass(5, a, c);
  assert.equal(c.raft.role, "leader");
  assert.equal(c.raft.yield(), false);
});

Deno.test("a new leader continues shortly if the preferred successor does not respond", () => {
  const nodes = form(["a", "b", "c", "d", "e"], { timeouts });
  const [, , c, d, e] = nodes as [Node, Node, Node, Node, Node];
  pass(600, ...nodes);
  for (const other of [d, e]) other.raft.setElectable(false);
  for (let i = 0; i < 200 && c.raft.role !== "leader"; i++) pass(5, c, d, e);
  assert.equal(c.raft.yield(), true);
  assert.equal(c.raft.propose("operations", [bytes(1)]).kind, "refused");
  pass(25, c, d, e);
  assert.equal(c.raft.propose("operations", [bytes(1)]).kind, "accepted");
  assert.equal(c.raft.yield(), false);
});

Deno.test("a leadership transfer chooses the preferred successor", () => {
  const [a, b, c] = cluster();
  pass(600, a, b, c);
  a.raft.transfer();
  settle(a, b, c);
  assert.deepEqual([b.raft.role, b.raft.wasHandedOver], ["leader", true]);
});
