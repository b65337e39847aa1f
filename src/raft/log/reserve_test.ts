import assert from "node:assert/strict";
import { deflateSync } from "node:zlib";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster } from "../../../tests/support/raft/raft_cluster.ts";
import { FileFailed } from "../../ports/files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Reserve } from "./reserve.ts";

Deno.test("the reserve grows in steps, survives a restart, and releases its space", () => {
  const files = new MemoryFiles();
  const reserve = new Reserve(files, new SeededRandom(1), "/reserve", 3 * 1024 * 1024);
  assert.deepEqual([reserve.isWhole, reserve.grow(), reserve.grow(), reserve.isWhole], [false, false, true, true]);
  assert.ok(new Reserve(files.afterKill(), new SeededRandom(1), "/reserve", 3 * 1024 * 1024).isWhole);
  assert.deepEqual([reserve.spend(), reserve.spend(), reserve.isWhole, files.exists("/reserve")], [
    true,
    false,
    false,
    false,
  ]);
  files.capacity = 1024;
  assert.equal(reserve.grow(), false);
  assert.equal(files.exists("/reserve"), false);
  new Reserve(files, new SeededRandom(1), "/reserve", 0);
});

Deno.test("the reserve cannot be compressed, and replaces one of an earlier release that can", () => {
  const files = new MemoryFiles(), bytes = new Uint8Array(128 * 1024).fill(0xa5);
  files.open("/reserve", { mode: "create" }).writeAt(bytes, 0);
  const reserve = new Reserve(files, new SeededRandom(1), "/reserve", bytes.length);
  assert.deepEqual([reserve.isWhole, reserve.grow()], [false, true]);
  files.open("/reserve", { mode: "read" }).readAt(bytes, 0);
  assert.ok(deflateSync(bytes).length >= bytes.length);
});

Deno.test("an essential write is retried once with the reserve's space", () => {
  const files = new MemoryFiles();
  const reserve = new Reserve(files, new SeededRandom(1), "/reserve", 1024);
  reserve.grow();
  let tries = 0;
  const full = () => {
    tries++;
    throw new FileFailed("full", "/x", "no space left on device");
  };
  assert.throws(() => reserve.essential(full), { code: "full" });
  assert.equal(tries, 2);
  assert.throws(() => reserve.essential(full), { code: "full" });
  assert.equal(tries, 3);
  reserve.fallback = () => tries < 6;
  assert.throws(() => reserve.essential(full), { code: "full" });
  assert.equal(tries, 6);
});

Deno.test("a follower with a full disk still votes, and catches up once there is space", async () => {
  const cluster = new TestCluster(71);
  cluster.trio({ reserveBytes: 256 * 1024 });
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("before"));
  await cluster.clock.advance(3000);
  const [full, other] = cluster.alive.filter((node) => node !== leader);
  assert.ok(full!.files.exists("/raft/test/reserve"));
  full!.files.capacity = full!.files.used;
  // Larger than the free space in the log file.
  await cluster.done(leader.propose("fills the disk".repeat(30_000)));
  await cluster.clock.advance(600);
  assert.equal(leader.journal.status().peers.find(({ id }) => id === full!.name)!.disk, "full");
  // Votes must be saved on a full disk: the remaining node needs the full node's vote.
  leader.kill();
  await cluster.clock.until(() => other!.journal.status().role === "Leader", 10_000, "an election");
  assert.equal(full!.fatal, undefined);
  full!.files.capacity = Infinity;
  await cluster.untilLeader();
  await cluster.done(cluster.leader!.propose("after"), 10_000);
  await cluster.untilEqual(10_000);
  await cluster.clock.advance(3000);
  assert.ok(full!.files.exists("/raft/test/reserve"));
});
