/** An idle cluster. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";

Deno.test("idle nodes cache no entries, and a returning follower gets them from disk", async () => {
  const cluster = new TestCluster(71);
  cluster.trio();
  const leader = await cluster.untilLeader();
  const away = cluster.alive.find((node) => node !== leader)!;
  away.kill();
  for (let i = 0; i < 20; i++) await cluster.done(leader.propose(`m${i}`));
  const kept = () => cluster.alive.map((node) => node.journal.status().held.cached);
  assert.ok(kept().every((bytes) => bytes > 0));
  await cluster.clock.advance(20_000);
  assert.deepEqual(kept(), [0, 0]);
  cluster.restart(away);
  await cluster.untilEqual(10_000);
  assert.equal(cluster.alive.length, 3);
});
