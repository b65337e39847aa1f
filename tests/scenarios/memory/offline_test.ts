/** A standalone server that starts with less memory than its store needs. */
import assert from "node:assert/strict";
import { ConnectRequest, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";
import { addConsumer, BUCKET, client, create, headers, keyOf, LARGE, MB, put, SMALL, used } from "./support.ts";

const KEYS = 500;

async function restartWith(site: MqttSite, options: object, isClean = false): Promise<NatsWire> {
  site.options = options;
  if (isClean) await site.nodes[0]!.stop();
  await site.nodes[0]!.restart();
  return await client(site.leader!);
}

/** The stream K has too many keys, and the stream Z has one. */
async function shrink(site: MqttSite): Promise<NatsWire> {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  await addConsumer(nats, "K", "reader");
  await create(nats, "Z", BUCKET);
  await put(nats, "Z.a");
  for (let i = 0; i < KEYS; i++) await put(nats, keyOf(i));
  await put(nats, keyOf(0));
  await nats.api("STREAM.MSG.DELETE.K", { seq: 10 });
  return await restartWith(site, SMALL);
}

siteTest("a stream that does not fit is offline, and intact with more memory", LARGE, async (site) => {
  let nats = await shrink(site);
  assert.equal(site.leader!.log.count(/Stream "K" is offline/), 1);
  assert.ok(await used(site.leader!, "indexes") < MB);
  for (const subject of ["STREAM.INFO.K", "STREAM.CREATE.K", "STREAM.MSG.GET.K", "CONSUMER.INFO.K.reader"]) {
    assert.equal((await nats.api(subject, { name: "K", seq: 2 })).error.err_code, 10118, subject);
  }
  assert.equal((await put(nats, keyOf(0))).error?.err_code, 10118);
  await nats.subscribe("got");
  await nats.publish("$JS.API.DIRECT.GET.K", '{"seq":2}', { reply: "got" });
  assert.match((await nats.next("got")).headers, /500 Stream Offline/);
  assert.match((await nats.api("STREAM.PURGE.K", { keep: 1 })).error.description, /only all of its messages/);
  const { streams, missing } = await nats.api("STREAM.LIST");
  assert.deepEqual([streams.length, missing, (await nats.api("STREAM.NAMES")).streams], [1, ["K"], ["K", "Z"]]);
  assert.equal(await site.leader!.metric('nss_problem{about="server",code="memory_low"'), 1);
  assert.ok((await site.leader!.page("/jsz")).messages >= KEYS);
  assert.equal((await put(nats, "Z.b")).seq, 2);

  await site.sleep(60_000);
  nats = await restartWith(site, LARGE, true);
  const { messages, last_seq: last } = (await nats.api("STREAM.INFO.K")).state;
  assert.deepEqual([messages, last], [KEYS - 1, KEYS + 1]);
  assert.equal((await nats.api("CONSUMER.INFO.K.reader")).num_pending, KEYS - 1);
});

siteTest("a purge brings an offline stream back, with its sequence and its consumers", LARGE, async (site) => {
  let nats = await shrink(site);
  const { purged } = await nats.api("STREAM.PURGE.K");
  assert.ok(purged >= KEYS - 1 && purged <= KEYS + 1, `${purged}`);
  assert.equal((await nats.api("STREAM.INFO.K")).state.messages, 0);
  nats = await restartWith(site, LARGE);
  assert.equal((await put(nats, "K.a")).seq, KEYS + 2);
  assert.equal((await nats.api("STREAM.INFO.K")).state.messages, 1);
  assert.equal((await nats.api("CONSUMER.INFO.K.reader")).num_pending, 1);
});

siteTest("a purged stream serves without a restart", LARGE, async (site) => {
  const nats = await shrink(site);
  await nats.api("STREAM.PURGE.K");
  assert.equal((await put(nats, "K.a")).seq, KEYS + 2);
  await nats.subscribe("got");
  await nats.publish("$JS.API.CONSUMER.MSG.NEXT.K.reader", "", { reply: "got" });
  assert.equal((await nats.next("K.a")).payload, "1");
});

siteTest("an offline stream can be deleted", LARGE, async (site) => {
  let nats = await shrink(site);
  assert.equal((await nats.api("STREAM.DELETE.K")).success, true);
  nats = await restartWith(site, SMALL);
  assert.deepEqual((await nats.api("STREAM.NAMES")).streams, ["Z"]);
});

for (const removal of ["PURGE", "DELETE"]) {
  siteTest(`an offline stream counts in its account's usage until a ${removal}`, LARGE, async (site) => {
    let nats = await shrink(site);
    const storage = async () => (await nats.api("INFO")).storage;
    await site.sleep(60_000);
    const offline = await storage();
    nats = await restartWith(site, LARGE);
    assert.ok(Math.abs(offline / await storage() - 1) < 0.1, `${offline} of ${await storage()}`);
    nats = await restartWith(site, SMALL);
    await nats.api(`STREAM.${removal}.K`);
    assert.equal(await storage(), (await nats.api("STREAM.INFO.Z")).state.bytes);
  });
}

siteTest("a start names too many consumers before it serves them", LARGE, async (site) => {
  const nats = await client(site.leader!);
  await create(nats, "S");
  for (let i = 0; i < 100; i++) await addConsumer(nats, "S", `c${i}`, { metadata: { a: "x".repeat(120_000) } });
  await restartWith(site, SMALL);
  const lines = site.leader!.log.lines.filter((line) => /used up.*consumers|Streaming Server is ready/.test(line));
  assert.deepEqual(lines.map((line) => line.includes("used up")), [true, false]);
});

siteTest("many small indexes together are limited like a large one", LARGE, async (site) => {
  let nats = await client(site.leader!);
  for (let i = 0; i < 150; i++) {
    await create(nats, `S${i}`, BUCKET);
    for (let key = 0; key < 4; key++) await put(nats, keyOf(key, `S${i}`));
  }
  nats = await restartWith(site, SMALL);
  const { missing } = await nats.api("STREAM.LIST");
  assert.ok(missing.length > 20 && missing.length < 120, `${missing.length}`);
  assert.ok(await used(site.leader!, "indexes") < 13 * MB);
});

siteTest("a channel-backed stream whose message ids do not fit is offline until a purge", LARGE, async (site) => {
  let nats = await client(site.leader!);
  await create(nats, "C", { subjects: ["c"] });
  const publish = (i: number) => put(nats, "c", headers(`Nats-Msg-Id: ${keyOf(i)}`));
  for (let i = 0; i < 600; i++) await publish(i);
  nats = await restartWith(site, SMALL);
  assert.equal((await publish(0)).error?.err_code, 10118);
  assert.ok(await used(site.leader!, "message_ids") < MB);
  assert.equal((await nats.api("STREAM.PURGE.C")).purged, 600);
  assert.equal((await publish(600)).seq, 601);
});

const MANY_CHANNELS = { ...LARGE, config: `${LARGE.config}, streaming { store_limits { max_channels: 0 } }` };

siteTest(
  "channels that fit only while idle delay the start, and leave a small stream online",
  MANY_CHANNELS,
  async (site) => {
    let nats = await client(site.leader!);
    await create(nats, "K", BUCKET);
    await put(nats, keyOf(0));
    await nats.subscribe("stan");
    const ask = (subject: string, request: Uint8Array) =>
      nats.publish(subject, request, { reply: "stan" }).then(() => nats.next("stan"));
    await ask("_STAN.discover.test-cluster", ConnectRequest.encode({ clientId: "me", heartbeatInbox: "hb" }));
    for (let i = 0; i < 900; i++) {
      await ask(`_STAN.pub.test-cluster.c${i}`, PubMsg.encode({ clientId: "me", guid: `g${i}`, subject: `c${i}` }));
    }
    site.options = { ...MANY_CHANNELS, memory: SMALL.memory };
    const node = site.leader!;
    node.kill();
    node.start();
    await site.until(() => node.server !== undefined);
    assert.equal(node.log.count(/The store is offline/), 1);
    await site.sleep(60_000);
    await site.until(() => site.leader !== undefined);
    nats = await client(node);
    assert.equal((await nats.api("STREAM.INFO.K")).state?.messages, 1);
  },
);
