/** A cluster whose members have different or lowered memory limits. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { addConsumer, BUCKET, client, create, fillKeys, keyOf, LARGE, MB, put, SMALL } from "./support.ts";
import "../../../src/server/admin/mod.ts";

const CLUSTER = { ...LARGE, nodes: 3 } as const;

/** Restarts the nodes together with this limit. */
async function restart(site: MqttSite, nodes: readonly SiteNode[], { memory }: { memory: number }): Promise<void> {
  site.options = { ...site.options, memory };
  for (const node of nodes) node.onDisk = (files) => Object.assign(files, { capacity: 256 * MB, reportsSpace: true });
  await Promise.all(nodes.map((node) => node.restart()));
  await site.sleep(6_000);
}

for (const end of ["returns with more memory", "is removed"]) {
  siteTest(`a new leader keeps to the budget of a member that is down, until it ${end}`, CLUSTER, async (site) => {
    await restart(site, site.nodes, SMALL);
    const [small, others] = [site.leader!, site.followers];
    await create(await client(small), "K", BUCKET);
    await site.sleep(2_000);
    small.kill();
    await restart(site, others, LARGE);
    const nats = await client(site.leader!);
    const count = await fillKeys(nats, new RegExp(`node "${small.name}"`));
    assert.ok(count > 120 && count < 145, `${count} keys`);
    if (end === "is removed") {
      site.awaitsImports = true;
      await nats.publish("_STAN.admin.test-cluster.cluster.remove", JSON.stringify({ node: small.name }), {
        reply: "r",
      });
      await site.sleep(6_000);
    } else {
      await restart(site, [small], LARGE);
      small.kill();
      await restart(site, others, LARGE);
    }
    assert.equal((await put(await client(site.leader!), keyOf(count))).error, undefined);
  });
}

siteTest(
  "nodes with a lower limit start with all keys, and postpone new keys and snapshots until a purge",
  CLUSTER,
  async (site) => {
    let nats = await client(site.leader!);
    await create(nats, "K", BUCKET);
    for (let i = 0; i < 300; i++) await put(nats, keyOf(i));
    // The process's size is unknown here, so the limit must be below that of the index alone.
    await restart(site, site.nodes, { memory: 8 * MB });
    nats = await client(site.leader!);
    const { log } = site.leader!;
    while (log.count(/took snapshot|Unable to take a snapshot: insufficient memory/) === 0) {
      assert.equal((await put(nats, keyOf(0), "", "x".repeat(900_000))).error, undefined);
    }
    assert.equal(log.count(/took snapshot/), 0);
    assert.equal((await put(nats, keyOf(300))).error?.err_code, 10023);
    assert.equal((await nats.api("STREAM.PURGE.K")).purged, 300);
    assert.equal((await put(nats, keyOf(300))).error, undefined);
    await site.sleep(5_000);
    assert.equal(log.count(/took snapshot/), 1);
  },
);

siteTest(
  "after a large purge, neither a start nor a member that was down loads the purged keys",
  CLUSTER,
  async (site) => {
    const [leader, down, other] = [site.leader!, site.followers[0]!, site.followers[1]!];
    const snapshots = () => [leader, other].map(({ log }) => log.count(/took snapshot/));
    const nats = await client(leader);
    await create(nats, "K", BUCKET);
    down.kill();
    for (const [keys, expected] of [[20, 0], [300, 1], [20, 1]] as const) {
      for (let i = 0; i < keys; i++) await put(nats, keyOf(i));
      await site.sleep(7_000);
      await nats.api("STREAM.PURGE.K");
      await site.sleep(7_000);
      assert.deepEqual(snapshots(), [expected, expected]);
    }
    await down.restart();
    await site.sleep(5_000);
    assert.equal(down.log.count(/installed snapshot/), 1);
  },
);

siteTest("a forced membership deletes an oversized stream, and keeps the others", CLUSTER, async (site) => {
  await restart(site, site.nodes, LARGE);
  let nats = await client(site.leader!);
  for (const name of ["A", "K"]) await create(nats, name, BUCKET);
  for (let i = 0; i < 300; i++) await put(nats, keyOf(i));
  const snapshots = () => site.nodes.map(({ log }) => log.count(/took snapshot \d+ of 9\d{6} /));
  while (snapshots().includes(0)) await put(nats, "A.large", "", "x".repeat(900_000));
  await put(nats, keyOf(300));
  const { seq } = await put(nats, "A.last");
  const nodes = [site.leader!, ...site.followers];
  for (const node of nodes) node.kill();
  site.options = { ...site.options, ...SMALL };
  nodes[1]!.start();
  await site.until(() => nodes[1]!.log.count(/stream "K" takes the most.*-cluster_force_delete '\$JS.K'/) > 0);
  nodes[1]!.kill();
  const force = async (node: SiteNode, channel: string) => {
    node.start("-cluster_force_members", nodes.map(({ name }) => name).join(), "-cluster_force_delete", channel);
    await site.until(() => node.server !== undefined || node.fatal !== undefined);
    await node.stop();
    return node.fatal ?? "";
  };
  assert.match(await force(nodes[0]!, "K"), /has no channel "K"/);
  for (const node of [...nodes, nodes[0]!]) assert.equal(await force(node, "$JS.K"), "");
  for (const node of nodes) node.start();
  await site.sleep(6_000);
  for (const { log, files } of nodes) {
    assert.deepEqual(["A", "K"].map((name) => files.exists(`/data/streaming/$JS.${name}`)), [true, false]);
    assert.equal(log.count(/takes the most|lost|\$JS\.K/), 0);
  }
  nodes[0]!.kill();
  await site.until(() => site.leader !== undefined);
  nats = await client(site.leader!);
  assert.deepEqual((await nats.api("STREAM.NAMES")).streams, ["A"]);
  assert.equal((await nats.api("STREAM.MSG.GET.A", { last_by_subj: "A.last" })).message.seq, seq);
  assert.equal(await create(nats, "K", BUCKET), undefined);
  assert.equal((await put(nats, keyOf(0))).seq, 1);

  // Now only the log has the stream.
  const last = site.leader!;
  for (const node of nodes.splice(0, 3, last)) node.kill();
  assert.equal(await force(last, "$JS.K"), "");
  await last.restart();
  assert.deepEqual((await (await client(last)).api("STREAM.NAMES")).streams, ["A"]);
});

siteTest("a node names the stream whose consumers exceed its memory before it loads them", CLUSTER, async (site) => {
  await restart(site, site.nodes, LARGE);
  const nats = await client(site.leader!), node = site.followers[0]!;
  for (const name of ["A", "K"]) await create(nats, name, BUCKET);
  for (let i = 0; i < 140; i++) await addConsumer(nats, "K", `c${i}`, { metadata: { a: "x".repeat(120_000) } });
  while (node.log.count(/took snapshot \d+ of 16\d{6} /) === 0) await put(nats, "A.large", "", "x".repeat(900_000));
  await restart(site, [node], SMALL);
  assert.equal(node.log.count(/stream "K" takes the most.*-cluster_force_delete '\$JS.K'/), 1);
});
