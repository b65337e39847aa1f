/** Another program takes the last bytes or inodes of a disk. */
import assert from "node:assert/strict";
import "../../../src/server/admin/mod.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { DISK, diskTest, type DiskUser } from "./disk_user.ts";

const takeInodes = ({ files }: SiteNode) => files.fileLimit = files.fileCount;
const create = (user: DiskUser, name: string) =>
  user.publish(`$JS.API.STREAM.CREATE.${name}`, JSON.stringify({ name, subjects: [`${name}.*`] }));

for (const sizes of [[DISK], [DISK, DISK, DISK]]) {
  const where = sizes.length === 1 ? "standalone" : "clustered";

  diskTest(`without inodes, new streams are refused and a purge works, ${where}`, sizes, async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    site.nodes.forEach(takeInodes);
    await site.sleep(1_000);
    const { error } = await user.request("$JS.API.STREAM.CREATE.T", JSON.stringify({ name: "T" }));
    assert.match(error.description, /no space left .*: too few inodes are free/);
    await user.api("STREAM.PURGE.S", { filter: "S.many" });
    await user.expectResumed("S");
  });

  diskTest(`without inodes, a whole purge is recorded at the first attempt, ${where}`, sizes, async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    site.nodes.forEach(takeInodes);
    await user.api("STREAM.PURGE.S");
    await user.expectResumed("S");
    for (const { log } of site.nodes) assert.equal(log.count(/Cannot record/), 0);
  });

  diskTest(`a burst of new streams leaves the inodes for their deletion, ${where}`, sizes, async (user) => {
    const { site } = user;
    for (const { files } of site.nodes) files.fileLimit = files.fileCount + 100;
    await site.sleep(1_000);
    const names = Array.from({ length: 80 }, (_, i) => `S${i}`);
    const isCreated = await Promise.all(names.map((name) => create(user, name)));
    const created = names.filter((_, i) => isCreated[i]);
    assert.ok(created.length > 3 && created.length < 40, `${created.length} streams`);
    await user.fill(async () => (await Promise.all(created.map((name) => user.publish(`${name}.a`)))).includes(true));
    assert.match((await site.leader!.server!.page("/healthz", new URLSearchParams()))!.body, /no space/);
    for (const name of created) await user.api(`STREAM.DELETE.${name}`);
    await user.soon("creating", () => create(user, "T"));
    await user.expectResumed("T");
  });

  diskTest(`a server stops cleanly and starts without bytes and inodes, ${where}`, sizes, async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    for (const node of site.nodes) user.takeRest(node), takeInodes(node);
    for (const node of site.nodes) await node.stop(), takeInodes(node), user.takeRest(node);
    for (const node of site.nodes) node.start();
    await user.soon("the start", () => site.leader !== undefined && site.nodes.every(({ server }) => server));
    await user.api("STREAM.PURGE.S", { filter: "S.many" });
    await user.expectResumed("S");
  });
}

diskTest("a node that cannot create a snapshot's channel catches up once it can", [DISK, DISK, DISK], async (user) => {
  const { site } = user;
  const late = site.nodes.findLast((node) => node !== site.leader)!;
  late.kill();
  await user.createStream("S", { max_msgs: 1 });
  for (let i = 0; i < 60; i++) await user.soon("a publish", () => user.publish("S.a"));
  late.files.onCall = ({ path }) => path.includes("$JS.S") ? { code: "full" } : undefined;
  late.start();
  await user.soon("the failure", () => late.log.count(/Unable to restore.*injected failure/) > 0);
  late.files.onCall = undefined;
  await user.soon("the snapshot", () => late.log.count(/installed snapshot/) > 0);
});

diskTest(
  "nodes without inodes and without a reserve for votes record a new membership",
  [DISK, DISK, DISK],
  async (user) => {
    const { site } = user;
    await user.createStream("S");
    await user.fillStream("S");
    const [removed, kept] = site.followers as [SiteNode, SiteNode];
    for (const node of site.nodes) node.kill(), node.files.remove("/data/streaming/.raft/test-cluster/reserve");
    for (const node of site.nodes) node.start();
    await user.soon("the start", () => site.leader !== undefined && site.nodes.every(({ server }) => server));
    await site.sleep(1_000);
    site.nodes.forEach(takeInodes);
    site.awaitsImports = true;
    await user.request("_STAN.admin.test-cluster.cluster.remove", JSON.stringify({ node: removed.name, force: true }));
    await user.soon("the removal", () => removed.fatal !== undefined);
    assert.match(removed.fatal!, /was removed/);
    assert.equal(kept.fatal, undefined);
  },
);

diskTest("without inodes, many streams are purged in part and compacted", [4 * DISK], async (user) => {
  const names = Array.from({ length: 40 }, (_, i) => `S${i}`);
  for (const name of names) await user.createStream(name);
  await user.fill((i) => user.publish(`S${i % names.length}.a`));
  user.site.nodes.forEach(takeInodes);
  for (const name of names) await user.api(`STREAM.PURGE.${name}`, { keep: 1 });
  await user.expectResumed(names[0]!);
  assert.equal(user.site.leader!.log.count(/Cannot record/), 0);
});
