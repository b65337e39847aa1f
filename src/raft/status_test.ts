/** What monitoring shows of a cluster. */
import assert from "node:assert/strict";
import { TestCluster } from "../../tests/support/raft/raft_cluster.ts";

Deno.test("monitoring shows the members, their disks and their problems", async () => {
  const cluster = new TestCluster(64);
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("x"));
  await cluster.clock.advance(500);
  const { node_id, role, term, members, alarms, applied } = leader.journal.describe();
  assert.deepEqual([node_id, role, leader.journal.status().leader, alarms], [leader.name, "Leader", leader.name, []]);
  assert.deepEqual(
    (members as { id: string; voter: boolean; disk?: string; match?: number }[]).map((
      { id, voter, disk, match },
    ) => [id, voter, disk, match]),
    ["a", "b", "c"].map((id) => id === leader.name ? [id, true, undefined, undefined] : [id, true, "ok", applied]),
  );
  assert.equal(typeof term, "number");
  const [gone] = cluster.alive.filter((node) => node !== leader);
  gone!.kill();
  await cluster.clock.advance(8_000);
  assert.match(String(leader.journal.describe().alarms), /^node "\w" has been silent for [78] s$/);
});

Deno.test("every node reports the problems that the leader has found or was told", async () => {
  const cluster = new TestCluster(65);
  cluster.trio();
  const leader = await cluster.untilLeader();
  const [follower, gone] = cluster.alive.filter((node) => node !== leader);
  const troubles = { failure: "", warnings: ["the disk fills up"] };
  Object.assign(follower!.replica, { troubles });
  await cluster.clock.advance(3_000);
  for (const { journal } of cluster.alive) assert.deepEqual(journal.describe().alarms, troubles.warnings);
  Object.assign(follower!.replica, { troubles: { failure: "", warnings: [] } });
  Object.assign(leader.replica, { troubles: { failure: "nothing is stored", warnings: [] } });
  gone!.kill();
  await cluster.clock.advance(9_000);
  for (const { journal } of [leader, follower!]) {
    const { alarms, failure, members } = journal.describe();
    assert.match(String(alarms), new RegExp(`^node "${gone!.name}" has been silent for \\d s$`));
    assert.equal(failure, "nothing is stored");
    assert.deepEqual(members.filter(({ silent }) => silent !== undefined).map(({ id }) => id), [gone!.name]);
  }
});

Deno.test("a node learns the other members' reports on their clocks", async () => {
  const cluster = new TestCluster(3);
  const nodes = cluster.trio();
  await cluster.untilLeader();
  await cluster.clock.advance(11_000);
  assert.deepEqual(nodes.map(({ journal }) => journal.timeReports?.length), [2, 2, 2]);
});
