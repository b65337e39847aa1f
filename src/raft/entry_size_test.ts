import assert from "node:assert/strict";
import { TestCluster } from "../../tests/support/raft/raft_cluster.ts";

Deno.test("an operation that no Raft message can carry is refused, and later ones are committed", async () => {
  const cluster = new TestCluster();
  cluster.trio();
  const leader = await cluster.untilLeader();
  await cluster.clock.advance(500);
  const records = new Uint8Array(65 * 1024 * 1024);
  let refusal: { code: string } | undefined;
  leader.journal.commit([{
    kind: "load messages",
    channel: "c",
    incarnation: 1,
    after: 0,
    idsSince: 0n,
    records,
    ids: "",
  }])
    .catch((error) => refusal = error);
  await Promise.resolve();
  assert.equal(refusal?.code, "too-large");
  const later = leader.propose("x");
  await cluster.clock.advance(200);
  assert.deepEqual(await later, [{ kind: "done" }]);
});
