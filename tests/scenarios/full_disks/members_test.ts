/** Clusters whose nodes have unequal disks, or change their roles while the disks are full. */
import assert from "node:assert/strict";
import "../../../src/server/admin/mod.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { DISK, diskTest, DiskUser, MAX_PAYLOAD, PAYLOAD } from "./disk_user.ts";

/** Publishing goes on without a large node only if the small one has caught up. */
async function expectWhole(user: DiskUser, small: SiteNode): Promise<void> {
  const { site } = user;
  const isBehind = async () => {
    const { members } = await site.leader!.page("/streaming/clusterz");
    return members.some(({ disk = "ok" }) => disk !== "ok");
  };
  await user.soon("catching up", async () => !await isBehind());
  site.nodes.findLast((node) => node !== small)!.kill();
  await user.expectResumed("S");
  assert.equal(small.fatal, undefined);
}

for (const place of [0, 1, 2]) {
  const sizes = [2 * DISK, 2 * DISK, 2 * DISK].with(place, DISK);
  const [name, purge] = place === 0 ? ["purge", {}] : ["purge of a subject", { filter: "S.many" }];
  diskTest(`a quorum fills its disks beyond node ${place}'s, which catches up after a ${name}`, sizes, async (user) => {
    await user.createStream("S");
    assert.ok(await user.fillStream("S") * MAX_PAYLOAD > 1.4 * DISK);
    await user.site.sleep(place * 6_000);
    await user.api("STREAM.PURGE.S", purge);
    await expectWhole(user, user.site.nodes[place]!);
  });
}

diskTest(
  "a full node catches up although the other disks never get low",
  [DISK, 16 * DISK, 16 * DISK],
  async (user) => {
    await user.createStream("S");
    await user.createStream("T");
    for (let i = 0; i < 70; i++) await user.soon("a publish", () => user.publish("T.a"));
    await user.api("STREAM.DELETE.T");
    await expectWhole(user, user.site.nodes[0]!);
  },
);

diskTest(
  "the second largest disk limits the cluster, also while followers are paused",
  [DISK, DISK, 4 * DISK],
  async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "c" } });
    await site.sleep(1_000);
    assert.equal(site.leader?.name, "c");
    const { delay } = site.net;
    site.net.delay = (from, to) => from === "c" && to !== "client" ? 300 : delay(from, to);
    const stored = (await Promise.all(Array.from({ length: 100 }, () => user.publish("S.a")))).filter(Boolean).length;
    site.net.delay = delay;
    assert.equal(await user.count("S"), stored);
    assert.ok(await user.fillStream("S") + stored < DISK / MAX_PAYLOAD);
    for (const { log } of site.nodes) assert.equal(log.count(/reserve is now in use/), 0);
    await user.api("STREAM.PURGE.S");
    await user.expectResumed("S");
  },
);

diskTest(
  "a node that was down while the disks filled gets a snapshot, and leads the recovery",
  [DISK, DISK, DISK],
  async (user) => {
    const { site } = user;
    await user.createStream("S");
    const late = site.followers.at(-1)!;
    late.kill();
    await user.fillStream("S");
    const stored = await user.count("S");
    late.start();
    await user.soon("the snapshot", () => late.log.count(/installed snapshot/) > 0);
    site.leader!.kill();
    await user.soon("an election", () => site.leader !== undefined);
    assert.equal(await user.count("S"), stored);
    await user.api("STREAM.PURGE.S", { filter: "S.many" });
    await user.expectResumed("S");
  },
);

/** Makes the leader compact its log. */
async function churn(user: DiskUser): Promise<void> {
  await user.createStream("CHURN", { max_msgs: 1 });
  for (let i = 0; i < 60; i++) await user.soon("a publish", () => user.publish("CHURN.a"));
}

diskTest("a node installs a snapshot that fits on its disk only once", [4 * DISK, 4 * DISK, DISK], async (user) => {
  const small = user.site.nodes[2]!;
  small.kill();
  await user.soon("an election", () => user.site.leader !== undefined);
  await user.createStream("S");
  for (let i = 0; i < 40; i++) {
    const config = { durable_name: `c${i}`, metadata: { padding: "x".repeat(30_000) } };
    await user.api(`CONSUMER.CREATE.S.c${i}`, { stream_name: "S", config });
  }
  for (let i = 0; i < 26; i++) await user.publish("S.a");
  await churn(user);
  small.start();
  await user.soon("the snapshot", () => small.log.count(/installed snapshot/) > 0);
});

diskTest("a node whose own snapshot no longer fits installs a newer one", [DISK, DISK, DISK], async (user) => {
  const { site } = user;
  await user.createStream("S");
  await user.fillStream("S");
  await site.sleep(6_000);
  const node = site.nodes.findLast((each) => each !== site.leader)!;
  node.kill();
  const { files } = node;
  const directory = `/data/streaming/${files.list("/data/streaming").find(({ name }) => name.endsWith(".S"))!.name}`;
  for (const { name } of files.list(directory)) if (name.startsWith("msgs.")) files.remove(`${directory}/${name}`);
  files.capacity = DISK / 2;
  node.start();
  await user.soon("the refill", () => node.log.count(/no space left for its messages/) > 0);
  await user.api("STREAM.DELETE.S");
  await churn(user);
  await user.soon("the snapshot", () => node.log.count(/installed snapshot/) > 0);
});

diskTest(
  "small consumers leave room for a purge on followers with smaller disks",
  [DISK, DISK, 8 * DISK],
  async (user) => {
    await user.createStream("S");
    await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "c" } });
    await user.soon("the transfer", () => user.site.leader?.name === "c");
    await user.fillStream("S");
    await user.fill(async (number) => {
      const config = { durable_name: `c${number}`, metadata: { padding: "x".repeat(3_000) } };
      await user.site.sleep(100);
      return await user.publish(`$JS.API.CONSUMER.CREATE.S.c${number}`, JSON.stringify({ stream_name: "S", config }));
    });
    await user.api("STREAM.PURGE.S");
    await user.expectResumed("S");
  },
);

diskTest("no member is removed if a quorum would then need a full one", [2 * DISK, 2 * DISK, DISK], async (user) => {
  const { site } = user;
  await user.createStream("S");
  await user.fillStream("S");
  const other = site.followers.find(({ name }) => name !== "c")!;
  site.awaitsImports = true;
  const { error } = await user.request("_STAN.admin.test-cluster.cluster.remove", JSON.stringify({ node: other.name }));
  assert.match(error, /have disk space/);
  await user.api("STREAM.PURGE.S");
  await user.expectResumed("S");
});

diskTest(
  "a new leader admits nothing on the word of a member that has not replied",
  [DISK, DISK, 8 * DISK],
  async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    const [stored, { delay }] = [await user.count("S"), site.net];
    const [leader, large] = [site.leader!, site.nodes[2]!];
    const slow = site.nodes.find((node) => node !== large && node !== leader)!;
    site.net.delay = (from, to) => from === slow.name && to === "c" ? 400 : delay(from, to);
    await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "c" } });
    while (!large.leads) await site.sleep(1);
    const writer = new DiskUser(site, large);
    await Promise.all(Array.from({ length: 30 }, () => writer.publish("S.a")));
    assert.ok(await user.count("S") <= stored + 2);
  },
);

diskTest("a small leader that hands over in a burst keeps its reserve", [4 * DISK, 4 * DISK, DISK], async (user) => {
  const { site } = user;
  const [small, { delay }] = [site.nodes[2]!, site.net];
  await user.createStream("S");
  await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "c" } });
  await user.soon("the transfer", () => small.leads);
  while (small.log.count(/almost full/) === 0) await user.publish("S.a");
  site.net.delay = (from, to) => from === "c" ? 20 : delay(from, to);
  // The burst stays uncommitted until the small node has replied to its successor.
  for (const { files } of site.followers) files.onSync = (done) => void site.sleep(100).then(done);
  const publishes = [];
  for (let i = 0; i < 100; i++, await site.sleep(2)) publishes.push(user.request("S.a", PAYLOAD));
  await Promise.all(publishes);
  await site.sleep(1_000);
  assert.ok(!small.leads && await user.count("S") > 1.2 * DISK / MAX_PAYLOAD);
  assert.ok(small.files.tree("/data/streaming/.reserve")[0]!.size > 2 * MAX_PAYLOAD);
});

diskTest("the leader is healthy as soon as a purge has made room on a quorum", [8 * DISK, DISK, DISK], async (user) => {
  const { site } = user;
  const large = site.nodes[0]!;
  const health = async () => (await large.server!.page("/healthz", new URLSearchParams()))!.body;
  await user.createStream("S");
  if (!large.leads) await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "a" } });
  await user.soon("the transfer", () => large.leads);
  await user.fill(() => user.publish("S.a"));
  assert.match(await health(), /Publishes are refused: no space left on the disk of node/i);
  await user.api("STREAM.PURGE.S");
  await user.soon("a publish", () => user.publish("S.a"));
  assert.doesNotMatch(await health(), /refused/);
});
