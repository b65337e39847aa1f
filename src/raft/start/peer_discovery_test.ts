/** Nodes that know the cluster size but not each other's names form one cluster, whenever each is started. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { rounds } from "../../../tests/support/series.ts";

const NAMES = ["c", "a", "b"];

Deno.test("nodes that discover each other form one cluster, however far apart they are started", async () => {
  for (const apart of [0, 1, 140, 500, 950, 1_000, 1_050, 1_300, 5_000]) {
    for (let seed = 0; seed < rounds(2, 20); seed++) {
      const cluster = new TestCluster(1_300 + seed);
      cluster.net.delay = () => 1 + cluster.random.below(40);
      for (const name of NAMES) {
        cluster.add(name, { leastNodes: 2 });
        await cluster.clock.advance(apart);
      }
      await cluster.clock.advance(6_000);
      const where = `${apart} ms apart, seed ${seed}`;
      const leader = await cluster.untilLeader();
      assert.deepEqual(leader.journal.status().members.map(({ id }) => id), ["a", "b", "c"], where);
      assert.equal(cluster.alive.filter(({ replica }) => replica.leading).length, 1, where);
    }
  }
});

Deno.test("a node that finds too few peers founds nothing, and later joins the cluster", async () => {
  const cluster = new TestCluster(1_350);
  const alone = cluster.add("a", { leastNodes: 3 });
  cluster.add("b", { leastNodes: 3 });
  await cluster.clock.advance(30_000);
  assert.deepEqual([cluster.leader, alone.fatal], [undefined, undefined]);
  cluster.add("c", { leastNodes: 3 });
  await cluster.untilLeader(10_000);
  cluster.add("0", { leastNodes: 3 });
  await cluster.clock.advance(5_000);
  assert.deepEqual(cluster.leader!.journal.status().members.map(({ id }) => id), ["0", "a", "b", "c"]);
});
