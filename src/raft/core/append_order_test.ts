import assert from "node:assert/strict";
import { bytes, form, type Node, settle, TIMEOUTS } from "../../../tests/support/raft/core_nodes.ts";

const timeouts = { ...TIMEOUTS, heartbeatTimeout: 100, electionTimeout: 100, leaseTimeout: 50, heartbeatInterval: 10 };

/** Returns three nodes. The first leads and has found the second to be fastest, because it sends to it first. */
function relaxed(): [Node, Node, Node] {
  const nodes = form(["a", "b", "c"], { timeouts: { ...timeouts, appendDelay: 3 } }) as [Node, Node, Node];
  nodes[0].raft.propose("operations", [bytes(1)]);
  settle(...nodes);
  return nodes;
}

function lastOf(...nodes: Node[]): number[] {
  return nodes.map(({ raft }) => raft.status().lastIndex);
}

Deno.test("under light load the fastest quorum gets entries at once and the other followers get them later in one batch", () => {
  const [a, b, c] = relaxed();
  const [start] = lastOf(a) as [number];
  for (let i = 1; i <= 5; i++) {
    a.raft.propose("operations", [bytes(1)]);
    settle(a, b, c);
    assert.equal(a.raft.status().commit, start + i);
  }
  assert.deepEqual(lastOf(a, b, c), [start + 5, start + 5, start]);
  const writes = c.readies.filter(({ entries }) => entries.length > 0).length;
  a.tick(3);
  settle(a, b, c);
  assert.deepEqual(lastOf(c), [start + 5]);
  assert.equal(c.readies.filter(({ entries }) => entries.length > 0).length, writes + 1);
});

Deno.test("under heavy load all followers get entries at once", () => {
  const [a, b, c] = relaxed();
  const [start] = lastOf(a) as [number];
  a.raft.propose("operations", Array.from({ length: 10 }, () => bytes(1)));
  settle(a, b, c);
  assert.deepEqual(lastOf(b, c), [start + 10, start + 10]);
  a.raft.propose("operations", [bytes(20_000)]);
  settle(a, b, c);
  assert.deepEqual(lastOf(b, c), [start + 11, start + 11]);
});

Deno.test("delayed entries are sent soon when the fastest follower fails, and later entries are not delayed", () => {
  const [a, , c] = relaxed();
  a.raft.propose("operations", [bytes(1)]);
  settle(a, c);
  const { commit, lastIndex } = a.raft.status();
  assert.equal(commit, lastIndex - 1);
  a.tick(3);
  settle(a, c);
  assert.equal(a.raft.status().commit, lastIndex);
  a.raft.propose("operations", [bytes(1)]);
  settle(a, c);
  assert.equal(a.raft.status().commit, lastIndex + 1);
});

Deno.test("membership changes and leadership transfers are never delayed", () => {
  const [a, b, c] = relaxed();
  a.raft.propose("operations", [bytes(1)]);
  settle(a, b, c);
  const [last] = lastOf(a) as [number];
  assert.deepEqual(lastOf(c), [last - 1]);
  a.raft.transfer("c");
  settle(a, b, c);
  assert.equal(c.raft.role, "leader");
});

/** Commits an entry, and returns how many entries the third node then lacks. */
function lagAfterEntry(nodes: [Node, Node, Node]): number {
  nodes[0].raft.propose("operations", [bytes(1)]);
  settle(...nodes);
  return nodes[0].raft.lastIndex - nodes[2].raft.lastIndex;
}

Deno.test("a delayed follower lacks 48 entries at most, for three ticks from the first of them", () => {
  const nodes = relaxed();
  assert.deepEqual(Array.from({ length: 50 }, () => lagAfterEntry(nodes)).slice(46), [47, 48, 0, 1]);
  const lagAfter = (ticks: number) => (nodes[0].tick(ticks), settle(...nodes), lagAfterEntry(nodes));
  assert.deepEqual([lagAfter(2), lagAfter(1), lagAfter(2), lagAfter(1)], [2, 1, 2, 1]);
});

Deno.test("the fastest follower is determined again after a hundred ticks, or when its disk is slow", () => {
  for (const [ticks, disk, lag] of [[99, "ok", 1], [100, "ok", 0], [20, "slow", 0]] as const) {
    const nodes = relaxed();
    nodes[1].raft.setDisk(disk);
    for (let i = 0; i < ticks; i++) nodes[0].tick(1), settle(...nodes);
    assert.equal(lagAfterEntry(nodes), lag);
  }
});
