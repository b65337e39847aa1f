import assert from "node:assert/strict";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";

Deno.test("the reserve grows while the disk is idle, or after half a minute", async () => {
  const size = 8 * 1024 * 1024;
  const cluster = new TestCluster(7);
  cluster.trio({ reserveBytes: size });
  const leader = await cluster.untilLeader();
  const held = () => {
    if (!leader.files.exists("/raft/test/reserve")) return 0;
    const file = leader.files.open("/raft/test/reserve", { mode: "read" });
    const bytes = file.size();
    file.close();
    return bytes;
  };
  const work = async (seconds: number) => {
    for (let i = 0; i < 4 * seconds; i++) {
      await cluster.done(leader.propose(`${i}`));
      await cluster.clock.advance(250);
    }
  };
  await work(3);
  const before = held();
  assert.ok(before < size);
  await work(5);
  assert.equal(held(), before);
  await work(35);
  assert.equal(held(), size);

  const idle = new TestCluster(8);
  idle.trio({ reserveBytes: size });
  const other = await idle.untilLeader();
  await idle.clock.advance(10_000);
  const file = other.files.open("/raft/test/reserve", { mode: "read" });
  assert.equal(file.size(), size);
});
