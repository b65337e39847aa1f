/** A leader with a slow disk delays no commit, and transfers leadership to a node with a fast one. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";

Deno.test("commits do not wait for a leader's slow disk, and three fsyncs above the lease cause a transfer", async () => {
  const cluster = new TestCluster(61);
  cluster.trio();
  const slow = await cluster.untilLeader();
  slow.files.onSync = (done) => void cluster.clock.wakeAt(cluster.clock.now() + 1_000, done);
  let asked = 0;
  while (slow.replica.leading && cluster.clock.now() < 20_000) {
    const before = cluster.clock.now();
    await cluster.done(slow.propose(`m${asked++}`));
    assert.ok(cluster.clock.now() - before < 100, "the majority does not wait for it");
    await cluster.clock.advance(200);
  }
  const next = await cluster.untilLeader();
  assert.notEqual(next, slow);
  assert.ok(slow.lines.some((line) => line.includes("the disk of this leader is too slow: it hands over")));
  assert.equal(slow.lines.filter((line) => line.includes("ms to sync")).length, 3);
  await cluster.clock.advance(20_000);
  assert.equal(cluster.leader, next, "it does not come back to lead");
  slow.files.onSync = (done) => done();
  await cluster.done(next.propose("last"));
  await cluster.untilEqual();
});

Deno.test("a leader with a slow disk stays if no other node can lead", async () => {
  const cluster = new TestCluster(62);
  const leader = cluster.add("a", { bootstrap: true });
  await cluster.untilLeader(10_000);
  leader.files.onSync = (done) => void cluster.clock.wakeAt(cluster.clock.now() + 900, done);
  for (let i = 0; i < 5; i++) await cluster.done(leader.propose(`m${i}`));
  assert.equal(cluster.leader, leader);
  assert.ok(leader.lines.filter((line) => line.includes("ms to sync")).length >= 5);
  assert.ok(!leader.lines.some((line) => line.includes("hands over")));
});

Deno.test("entries committed ahead of the leader's own disk survive a power loss of all machines", async () => {
  for (let seed = 0; seed < 10; seed++) {
    const cluster = new TestCluster(640 + seed);
    cluster.trio({ snapshotEntries: 5, trailingLogs: 2 });
    const leader = await cluster.untilLeader();
    leader.files.onSync = () => {};
    const acknowledged: string[] = [];
    for (let i = 0; i < 3 + 2 * seed; i++) {
      await cluster.done(leader.propose(`m${i}`));
      acknowledged.push(`m${i}`);
    }
    const nodes = cluster.alive;
    for (const node of nodes) node.kill();
    for (const node of nodes) {
      const left = node.files.afterCrash(() => 0);
      left.onSync = (done) => done();
      // A snapshot relies on the messages in the node's store.
      cluster.restart(node, { snapshotEntries: 5, trailingLogs: 2 }, left).replica.messages.push(
        ...node.replica.messages,
      );
    }
    const next = await cluster.untilLeader(10_000);
    await cluster.untilEqual(10_000);
    const kept = next.replica.applied.map((line) => line.split(":")[1]);
    assert.deepEqual(acknowledged.filter((text) => !kept.includes(text)), [], `seed ${seed}`);
  }
});
