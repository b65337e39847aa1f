/** Nodes that start on the directories of a Go cluster. */
import assert from "node:assert/strict";
import { TestCluster, type TestNode } from "../../tests/support/raft/raft_cluster.ts";

/** Adds a node whose Go log ends at entry `index`. Its state names the node. */
function addGoNode(cluster: TestCluster, name: string, index: number) {
  const files = { areAside: false, owner: "" };
  const log = { term: 3, last: { index, term: 3 }, members: ["a", "b", "c"], state: { channels: [] } };
  const predecessors = {
    isIn: () => !files.areAside,
    open: () => ({ ...log, newestMessages: () => [], readMessages() {}, close() {} }),
    setAside: () => (files.areAside = true, "/aside"),
  };
  const node: TestNode = cluster.add(name, { predecessors: predecessors as never, trailingLogs: 0 });
  Object.assign(node.replica, {
    messages: [name],
    snapshotOf: () => new TextEncoder().encode(JSON.stringify([name])),
    belongTo: (identity: string) => void (files.owner = identity),
  });
  return { node, files };
}

Deno.test("all nodes get the state of the furthest Go log, also a late one, and set their Go logs aside", async () => {
  const cluster = new TestCluster();
  const nodes = [addGoNode(cluster, "a", 5), addGoNode(cluster, "b", 6)];
  assert.equal((await cluster.untilLeader(20_000)).name, "b");
  await cluster.clock.advance(500);
  nodes.push(addGoNode(cluster, "c", 4));
  await cluster.untilEqual(10_000);
  await cluster.clock.advance(100);
  for (const { node: { replica, journal }, files } of nodes) {
    const { identity, snapshotIndex } = journal.status();
    assert.deepEqual([replica.applied, snapshotIndex > 0, files], [["b"], true, {
      areAside: true,
      owner: identity,
    }]);
  }
});
