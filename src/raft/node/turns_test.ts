/** The number of turns that a commit takes. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { Leadership } from "../leadership.ts";

Deno.test("a lone commit takes two turns on the leader and one on a follower, and none is deferred", async () => {
  const cluster = new TestCluster(5, true);
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(1_000);
  const { turned } = Leadership.prototype;
  const turns = { leader: 0, followers: 0, deferred: 0 };
  Leadership.prototype.turned = function (leading) {
    turns[leading ? "leader" : "followers"]++;
    turned.call(this, leading);
  };
  try {
    for (let i = 0; i < 10; i++) {
      const before = turns.leader;
      const committed = leader.propose(`m${i}`);
      if (turns.leader === before) turns.deferred++;
      let isDone = false;
      void committed.then(() => isDone = true);
      while (!isDone) await cluster.clock.advance(0.1);
    }
  } finally {
    Leadership.prototype.turned = turned;
  }
  assert.deepEqual([turns.leader, turns.deferred], [20, 0]);
  // The follower outside the fastest quorum gets its entries in batches.
  assert.ok(turns.followers >= 10 && turns.followers <= 12, `the followers took ${turns.followers} turns`);
});
