/** An interrupted snapshot transfer resumes after a restart, and two states are never mixed. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { TestCluster, type TestNode } from "../../../tests/support/raft/raft_cluster.ts";
import { PartialSnapshot } from "./partial_snapshot.ts";
import { rounds } from "../../../tests/support/series.ts";

const small = { snapshotEntries: 40, trailingLogs: 10 };

/** Returns a cluster with a stopped follower, and a log compacted to a snapshot of about 300 KB in chunks of 16 KB. */
async function behind(seed: number): Promise<{ cluster: TestCluster; leader: TestNode; late: TestNode }> {
  const cluster = new TestCluster(seed);
  cluster.net.maxPayload = 16 * 1024;
  cluster.trio(small);
  const leader = await cluster.untilLeader();
  await cluster.done(leader.propose("first"));
  const late = cluster.alive.find((node) => node !== leader)!;
  await cluster.clock.advance(200);
  late.kill();
  for (let i = 0; i < 80; i += 10) {
    const texts = Array.from({ length: 10 }, (_, j) => `${i + j} ${"x".repeat(4000)}`);
    await cluster.done(Promise.all(texts.map((text) => leader.propose(text))), 20_000);
  }
  await cluster.clock.advance(1000);
  return { cluster, leader, late };
}

Deno.test("a transfer resumes after its receiver was killed", async () => {
  const { cluster, leader, late } = await behind(41);
  cluster.net.delay = (from) => from.endsWith("raft_snap") ? 5 : 0.2;
  const first = cluster.restart(late, small);
  const partial = (files: MemoryFiles) =>
    files.list("/raft/test/snapshots").find(({ name }) => name.endsWith(".partial"))?.name;
  await cluster.clock.until(() => partial(first.files) !== undefined, 20_000, "a transfer");
  await cluster.clock.advance(300);
  assert.equal(first.replica.applied.length <= 1, true);
  first.kill();
  const second = cluster.restart(first, small);
  await cluster.untilEqual(30_000);
  const line = second.lines.find((each) => each.includes("resuming at byte"));
  assert.ok(line !== undefined && Number(/byte (\d+)/.exec(line)![1]) > 50_000, second.lines.join("\n"));
  assert.deepEqual(second.replica.messages, leader.replica.messages);
  assert.equal(partial(second.files), undefined);
});

Deno.test("a receiver that is killed at any step of an installation resumes and ends with the new state", async () => {
  for (let moment = 0; moment < 100; moment += rounds(27, 1)) {
    const { cluster, leader, late } = await behind(800 + moment);
    const files = late.files.afterKill();
    let calls = 0;
    files.onCall = ({ path }) => {
      if (
        !path.includes("/snapshots") && !path.endsWith("/member") && !path.endsWith("/member.new") && calls <= moment
      ) {
        return undefined;
      }
      if (calls++ === moment) cluster.nodes.get(late.name)?.kill();
      return calls > moment ? { code: "other" } : undefined;
    };
    try {
      cluster.restart(late, small, files);
    } catch {
      // killed while opening
    }
    await cluster.clock.advance(4000);
    cluster.nodes.get(late.name)?.kill();
    const survives = moment % 2;
    const again = cluster.restart(late, small, moment % 4 < 2 ? files.afterKill() : files.afterCrash(() => survives));
    await cluster.clock.until(
      () => again.replica.applied.join() === leader.replica.applied.join(),
      30_000,
      `equal states after a kill at step ${moment}`,
    );
    assert.equal(again.fatal, undefined);
  }
});

Deno.test("only the verified part of a partial snapshot is kept", () => {
  const files = new MemoryFiles();
  files.makeDirectory("/s");
  const first = new PartialSnapshot(files, "/s", 10, 2);
  for (let i = 0; i < 4; i++) first.add(4000, new Uint8Array(1000).fill(i));
  assert.ok(first.isWhole);
  first.close();
  assert.deepEqual(new PartialSnapshot(files.afterKill(), "/s", 10, 2).bytes(), first.bytes());

  const torn = files.afterKill();
  const file = torn.open("/s/2-10.partial", { mode: "existing" });
  file.writeAt(Uint8Array.of(9), 8 + 2 * 1008 + 500);
  file.close();
  const second = new PartialSnapshot(torn, "/s", 10, 2);
  assert.deepEqual([second.size, second.total, second.isWhole], [2000, 4000, false]);
  second.add(4000, new Uint8Array(1000).fill(7));
  second.close();
  assert.equal(new PartialSnapshot(torn.afterKill(), "/s", 10, 2).size, 3000);

  // The partial file is not reused for another snapshot, or for another image of the same one.
  second.add(5000, new Uint8Array(1000));
  assert.equal(second.size, 0);
  assert.equal(new PartialSnapshot(torn, "/s", 11, 2).size, 0);
  assert.deepEqual(torn.list("/s").map(({ name }) => name), ["2-11.partial"]);
});

Deno.test("a full disk does not stop a transfer", () => {
  const files = new MemoryFiles();
  files.makeDirectory("/s");
  const partial = new PartialSnapshot(files, "/s", 10, 2);
  files.capacity = 0;
  partial.add(2000, new Uint8Array(1000));
  partial.add(2000, new Uint8Array(1000));
  assert.ok(partial.isWhole);
  assert.equal(new PartialSnapshot(files.afterKill(), "/s", 10, 2).size, 0);
});

Deno.test("a complete transfer is found again, and a restarted one resumes with its new pieces only", () => {
  const files = new MemoryFiles();
  const reopened = () => new PartialSnapshot(files.afterKill(), "/s", 10, 2);
  const partial = new PartialSnapshot(files, "/s", 10, 2);
  for (const piece of [[1, 2], [3, 4]]) partial.add(4, Uint8Array.from(piece));
  assert.deepEqual([reopened().isWhole, [...reopened().bytes()]], [true, [1, 2, 3, 4]]);
  partial.add(4, Uint8Array.of(5));
  assert.deepEqual([partial.isWhole, partial.bytes().buffer.byteLength, reopened().size], [false, 0, 0]);
  partial.add(4, Uint8Array.of(6, 7));
  assert.deepEqual([...reopened().bytes()], [6, 7]);
});

Deno.test("the file is cut before a corrupt piece, and is closed and removed if it cannot be written", () => {
  const files = new MemoryFiles();
  const first = new PartialSnapshot(files, "/s", 10, 2);
  for (let i = 0; i < 2; i++) first.add(6, Uint8Array.of(1, 2));
  files.rot("/s/2-10.partial", 26);
  const second = new PartialSnapshot(files, "/s", 10, 2);
  assert.deepEqual(files.tree("/s").map(({ size }) => size), [18]);
  let writes = 0;
  files.onCall = ({ kind }) => kind === "write" ? (writes++, { code: "full" }) : undefined;
  for (let i = 0; i < 2; i++) second.add(6, Uint8Array.of(3, 4));
  assert.deepEqual([second.isWhole, writes, files.list("/s")], [true, 1, []]);
});
