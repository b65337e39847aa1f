/** A node keeps the space that it needs to catch up. The edge simulation found these faults. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { DISK, diskTest, DiskUser, MAX_PAYLOAD, PAYLOAD } from "./disk_user.ts";
import { readMember, writeMember } from "../../../src/raft/members/member_file.ts";

/** On these disks two messages fill a slice. */
const TWO_PER_SLICE = Array(3).fill(60 * MAX_PAYLOAD);

const bytesIn = ({ files }: SiteNode, path: string) =>
  files.tree(`/data/streaming/${path}`).reduce((sum, { size }) => sum + size, 0);

/** Creates the stream `S`, and returns the nodes once the first one leads. */
async function prepare(user: DiskUser): Promise<[SiteNode, SiteNode, SiteNode]> {
  const nodes = user.site.nodes as [SiteNode, SiteNode, SiteNode];
  await user.createStream("S", { allow_atomic: true });
  if (!nodes[0].leads) await user.api("STREAM.LEADER.STEPDOWN.S", { placement: { preferred: "a" } });
  await user.soon("the transfer", () => nodes[0].leads);
  await user.site.sleep(1_000);
  return nodes;
}

/** Commits `count` messages in one entry. */
async function publishBatch(user: DiskUser, count: number): Promise<void> {
  const headers = (place: number) => `Nats-Batch-Id: 1\r\nNats-Batch-Sequence: ${place}\r\n`;
  for (let i = 1; i < count; i++) user.nats.publishRequest(Buffer.from("S.a"), new Uint8Array(0), PAYLOAD, headers(i));
  assert.ok(await user.publish("S.a", PAYLOAD, `${headers(count)}Nats-Batch-Commit: 1\r\n`));
}

diskTest("the reserve has the inodes for all committed messages", TWO_PER_SLICE, async (user) => {
  const nodes = await prepare(user);
  for (const { files } of nodes) files.onSync = (done) => void user.site.sleep(20).then(done);
  await publishBatch(user, 24);
  for (const { files } of nodes) files.fileLimit = files.fileCount;
  await user.site.sleep(5_000);
  for (const node of nodes) node.kill(true), node.start();
  await user.soon("the start", () => user.site.leader !== undefined && nodes.every(({ server }) => server));
  assert.equal(await user.count("S"), 24);
  await user.api("CONSUMER.CREATE.S.c", { stream_name: "S", config: { durable_name: "c" } });
  await user.api("STREAM.PURGE.S");
  await user.soon("a publish", async () => (await user.request("S.a", PAYLOAD)).error === undefined);
});

diskTest("a member that restarts is not taken for full", [2 * DISK, 2 * DISK, DISK], async (user) => {
  const [, large, small] = await prepare(user);
  for (let i = 0; i < 70; i++, await user.site.sleep(20)) await user.soon("a publish", () => user.publish("S.a"));
  await user.site.sleep(1_000);
  large.kill();
  large.files.onSync = (done) => void user.site.sleep(100).then(done);
  large.start();
  const replies = [];
  for (let i = 0; i < 100; i++, await user.site.sleep(10)) replies.push(user.request("S.a", "x"));
  for (const { error } of await Promise.all(replies)) assert.doesNotMatch(error?.description ?? "", /node "b"/);
  await user.site.sleep(2_000);
  assert.equal(small.log.count(/reserve is now in use/), 0);
});

diskTest("a snapshot frees the log of a large batch, although no entry follows", [DISK, DISK, DISK], async (user) => {
  const nodes = await prepare(user);
  await publishBatch(user, 24);
  await user.site.sleep(1_000);
  for (const node of nodes) assert.ok(bytesIn(node, ".raft/test-cluster/log") < 8 * MAX_PAYLOAD);
});

diskTest("a node keeps the space for the snapshot that it installs", [4 * DISK, 4 * DISK, DISK], async (user) => {
  const [, , small] = await prepare(user);
  small.kill();
  for (let i = 0; i < 30; i++) {
    const config = { durable_name: `c${i}`, metadata: { padding: "x".repeat(30_000) } };
    await user.api(`CONSUMER.CREATE.S.c${i}`, { stream_name: "S", config });
  }
  for (let i = 0; i < 90; i++) await user.soon("a publish", () => user.publish("S.a"));
  small.start();
  await user.soon("the refusal", () => small.log.count(/no space left for its messages/) > 0);
  await user.site.sleep(3_000);
  user.takeRest(small);
  assert.ok(bytesIn(small, ".reserve") > 30 * 30_000);
  await user.api("STREAM.PURGE.S");
  await user.soon("the snapshot", () => small.log.count(/installed snapshot/) > 0);
  await small.restart();
});

for (const [sizes, named] of [[[8, 1, 1.5], /of node "c"/], [[1, 1, 1], /at node "a"/]] as const) {
  diskTest(`a refusal names the node that limits disks of ${sizes}`, sizes.map((n) => n * DISK), async (user) => {
    const [leader, follower] = await prepare(user);
    await user.fill(() => user.publish("S.a"));
    if (sizes[0] === 1) user.takeRest(leader);
    const { error } = await new DiskUser(user.site, follower).request("S.a", PAYLOAD);
    assert.match(error.description, named);
  });
}

diskTest("a snapshot replaces an unverified store that cannot be flushed", [DISK, DISK, DISK], async (user) => {
  const [, , full] = await prepare(user);
  await user.createStream("T", { max_msgs: 1 });
  full.kill();
  const member = "/data/streaming/.raft/test-cluster/member";
  writeMember(full.files, member, { ...readMember(full.files, member)!, isStoreUnverified: true });
  full.files.onCall = ({ kind, path }) =>
    kind === "write" && path.includes("$JS.S/msgs") ? { code: "full" } : undefined;
  await user.publish("S.a");
  full.start();
  await user.soon("the failed flush", () => full.log.count(/Unable to restore from a snapshot/) > 0);
  user.site.isolate(full);
  await user.api("STREAM.DELETE.S");
  for (let i = 0; i < 100; i++, await user.site.sleep(200)) await user.soon("a publish", () => user.publish("T.a"));
  user.site.cut.clear();
  await user.soon("the installation", () => full.log.count(/installed snapshot/) > 0);
});
