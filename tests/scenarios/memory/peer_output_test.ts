/** More output for another server than a small one has memory for. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { BUCKET, client, create, fillKeys, MB, put, SMALL } from "./support.ts";

const PAYLOAD = new Uint8Array(MB / 2).fill(120);
const HUB = { ...SMALL, config: `${SMALL.config}, leafnodes { port: 7422 }` };

/** Makes each write from one server to the other wait. */
function delayWrites(from: SiteNode, to: SiteNode, wait: (bytes: number) => Promise<void>): void {
  for (const end of from.site.net.open) {
    if (end.owner.name !== from.name || end.other.owner.name !== to.name) continue;
    const write = end.write.bind(end);
    end.write = (bytes) => wait(bytes.length).then(() => write(bytes));
  }
}

async function hubAndLeaf(site: MqttSite): Promise<[SiteNode, SiteNode]> {
  const hub = site.leader!;
  const leaf = await site.startOther(
    "leaf",
    `leafnodes { remotes: [{ url: "nats://${hub.host}", compression: off }] }`,
  );
  await site.until(async () => (await hub.page("/leafz")).leafnodes === 1);
  return [hub, leaf];
}

async function subscriberOn(node: SiteNode) {
  const nats = await node.nats();
  await nats.subscribe("data");
  await node.site.sleep(100);
  return nats;
}

siteTest("a stalled leaf connection drops what exceeds the memory, and then goes on", HUB, async (site) => {
  const [hub, leaf] = await hubAndLeaf(site);
  const [reader, writer, opened] = [await subscriberOn(hub), await leaf.nats(), Promise.withResolvers<void>()];
  delayWrites(leaf, hub, () => opened.promise);
  for (let i = 0; i < 30; i++) await writer.publish("data", PAYLOAD);
  await writer.flush();
  const dropped = await leaf.metric("nss_leaf_dropped_total");
  assert.ok(dropped >= 10 && dropped <= 15, `${dropped} are dropped`);
  assert.equal(leaf.log.count(/left out while the memory for output to other servers is full/), 1);
  opened.resolve();
  for (let i = 0; i < 30 - dropped; i++) await reader.next();
  await writer.publish("data", "last");
  assert.equal((await reader.next()).payload, "last");
  assert.equal(leaf.log.count(new RegExp(` ${dropped} messages were left out`)), 1);
});

siteTest("a hub holds a payload once for all of its slow leaf nodes", HUB, async (site) => {
  const [hub, opened] = [site.leader!, Promise.withResolvers<void>()];
  const readers = [];
  for (let i = 0; i < 8; i++) {
    const remote = `{ url: "nats://${hub.host}", compression: ${i % 2 === 0 ? "off" : "s2_fast"} }`;
    const leaf = await site.startOther(`leaf${i}`, `leafnodes { remotes: [${remote}] }`);
    await site.until(async () => (await hub.page("/leafz")).leafnodes === i + 1);
    readers.push(await subscriberOn(leaf));
    delayWrites(hub, leaf, () => opened.promise);
  }
  const writer = await hub.nats();
  const payloads = Array.from({ length: 10 }, (_, i) => `${i}`.padEnd(PAYLOAD.length, "x"));
  for (const payload of payloads) await writer.publish("data", payload, { reply: "back" });
  await writer.flush();
  assert.equal(hub.log.count(/left out/), 0);
  opened.resolve();
  for (const reader of readers) for (const payload of payloads) assert.ok((await reader.next()).payload === payload);
});

siteTest("stalled leaf nodes of a full hub cost the others no message", HUB, async (site) => {
  const [hub, writer] = [site.leader!, await client(site.leader!)];
  const readers = [];
  for (let i = 0; i < 8; i++) {
    const remote = `{ url: "nats://${hub.host}", compression: off }`;
    const leaf = await site.startOther(`leaf${i}`, `leafnodes { remotes: [${remote}] }`);
    await site.until(async () => (await hub.page("/leafz")).leafnodes === i + 1);
    const reader = await subscriberOn(leaf);
    if (i % 2 === 0) readers.push(reader);
    else delayWrites(hub, leaf, (bytes) => bytes > 1_000 ? site.sleep(8_000) : Promise.resolve());
  }
  await create(writer, "K", BUCKET);
  await fillKeys(writer, /memory/);
  for (let i = 0; i < 16; i++) {
    const payload = `${i}`.padEnd(MB, "x");
    await writer.publish("data", payload);
    for (const reader of readers) assert.ok((await reader.next()).payload === payload);
    await site.sleep(100);
  }
  assert.equal(hub.log.count(/left out while/), 4);
});

siteTest("leaf nodes of a full hub lose no message to a short delay", HUB, async (site) => {
  const [hub, writer, opened] = [site.leader!, await client(site.leader!), Promise.withResolvers<void>()];
  const readers = [];
  for (let i = 0; i < 4; i++) {
    const remote = `{ url: "nats://${hub.host}", compression: off }`;
    const leaf = await site.startOther(`leaf${i}`, `leafnodes { remotes: [${remote}] }`);
    await site.until(async () => (await hub.page("/leafz")).leafnodes === i + 1);
    readers.push(await subscriberOn(leaf));
    delayWrites(hub, leaf, (bytes) => bytes > 1_000 ? opened.promise : Promise.resolve());
  }
  await create(writer, "K", BUCKET);
  await fillKeys(writer, /memory/);
  const sizes = [MB / 2, MB];
  for (const size of sizes) await writer.publish("data", "x".repeat(size)).then(() => site.sleep(100));
  assert.equal(hub.log.count(/left out/), 0);
  opened.resolve();
  for (const reader of readers) for (const size of sizes) assert.equal((await reader.next()).payload.length, size);
});

siteTest("a stalled route is closed when its output exceeds the memory", { ...SMALL, nodes: 3 }, async (site) => {
  const [from, to] = site.followers as [SiteNode, SiteNode];
  await subscriberOn(to);
  const writer = await from.nats();
  site.isolate(to);
  for (let i = 0; i < 34; i++) await writer.publish("data", PAYLOAD);
  await writer.flush();
  assert.equal(from.log.count(/rid:.* bytes wait, and the memory for output to other servers is full/), 1);
});

siteTest("many publishers wait for a slow route, which loses nothing", { ...SMALL, nodes: 3 }, async (site) => {
  const [from, to] = site.followers as [SiteNode, SiteNode];
  const reader = await subscriberOn(to);
  const writers = await Promise.all(Array.from({ length: 80 }, () => from.nats()));
  delayWrites(from, to, (bytes) => site.sleep(bytes / 350));
  await Promise.all(writers.map((writer) => writer.publish("data", PAYLOAD)));
  for (let second = 0; second < 45; second++) {
    await site.sleep(1_000);
    for (const { pending_size: bytes } of (await from.page("/routez")).routes) assert.ok(bytes < 7 * MB, `${bytes}`);
  }
  assert.equal(from.log.count(/Slow Consumer/), 0);
  for (const _ of writers) assert.equal((await reader.next()).payload.length, PAYLOAD.length);
});

siteTest("two nodes that send each other more than a window do not deadlock", { ...SMALL, nodes: 3 }, async (site) => {
  const readers = await Promise.all(site.followers.map(subscriberOn));
  const writers = await Promise.all(site.followers.flatMap((node) => Array.from({ length: 8 }, () => node.nats())));
  site.net.delay = () => 20;
  await Promise.all(writers.map((writer) => writer.publish("data", PAYLOAD)));
  await site.sleep(400);
  for (const node of site.followers) {
    for (const { pending_size } of (await node.page("/routez")).routes) assert.ok(pending_size < 1_000);
  }
  for (const reader of readers) for (const _ of writers) await reader.next();
});

siteTest("a leader with a full budget holds fewer publishes from a route", { ...SMALL, nodes: 3 }, async (site) => {
  const nats = await client(site.followers[0]!);
  await create(nats, "S", { subjects: ["s"] });
  await create(nats, "K", BUCKET);
  await nats.subscribe("acks");
  const storedOfBurst = async () => {
    const resume = site.stallDisks();
    for (let i = 0; i < 24; i++) await nats.publish("s", PAYLOAD, { reply: "acks" });
    await site.sleep(50);
    resume();
    let stored = 0;
    for (let i = 0; i < 24; i++) if (!(await nats.next("acks")).payload.includes("too many publishes")) stored++;
    return stored;
  };
  const usual = await storedOfBurst();
  await fillKeys(nats, /memory/);
  const stored = await storedOfBurst();
  assert.ok(usual >= 14 && stored >= 4 && stored < usual / 2, `${usual} and ${stored} are stored`);
});

for (const operation of ["DIRECT.GET", "STREAM.MSG.GET"]) {
  siteTest(`each ${operation} waits for a slow leaf connection, and local ones do not`, HUB, async (site) => {
    const [hub, leaf] = await hubAndLeaf(site);
    const [reader, local] = [await subscriberOn(hub), await client(leaf)];
    await create(local, "S", { allow_direct: true });
    await put(local, "S.a", "", "x".repeat(PAYLOAD.length));
    const opened = Promise.withResolvers<void>();
    delayWrites(leaf, hub, () => opened.promise);
    for (let i = 0; i < 30; i++) await local.publish(`$JS.API.${operation}.S`, `{"seq":1}`, { reply: "data" });
    await site.sleep(1_000);
    assert.equal((await local.api("STREAM.MSG.GET.S", { seq: 1 })).message.seq, 1);
    assert.equal(await leaf.metric("nss_leaf_dropped_total"), 0);
    opened.resolve();
    for (let i = 0; i < 30; i++) assert.ok((await reader.next()).payload.length >= PAYLOAD.length);
  });
}
