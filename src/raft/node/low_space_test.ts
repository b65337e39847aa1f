/** A cluster in which every node has spent its store's reserve. */
import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { StoreFailed } from "../../ports/store.ts";

Deno.test("a leader without space adds no messages, with or without its lease", async () => {
  const cluster = new TestCluster(9);
  const reserve = { spend: () => false, restore: () => new StoreFailed("full", "no space left") };
  for (const { replica } of cluster.trio()) Object.assign(replica, { reserve });
  await cluster.untilLeader();
  await cluster.clock.advance(3_000);
  const leader = await cluster.untilLeader();
  const { journal } = leader;
  const create = () => journal.commit([{ kind: "create channel", channel: "foo" }]).catch((error) => error);
  const withLease = create();
  journal.standsStill(cluster.clock.now());
  assert.equal(journal.mayServe, false);
  const withoutLease = create();
  await cluster.clock.advance(1_000);
  const refusals = await Promise.all([withLease, withoutLease]);
  assert.deepEqual(refusals.map((each) => each instanceof NotCommitted && each.code), ["store", "not-leader"]);
  assert.deepEqual(await cluster.done((await cluster.untilLeader()).propose("others")), [{ kind: "done" }]);
});
