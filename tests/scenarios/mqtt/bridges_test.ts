/** A bridge between two of these servers: what it queues, its limits, its streams, and reloads. */
import assert from "node:assert/strict";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { type MqttSite, type SiteNode, type SiteOptions, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";
import { bridgeTo } from "../../support/mqtt/scripted_remote.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { admin, ask } from "../operations/edge_site.ts";

const OUT = 'prefix: "gw/", out: "s/#"';
const to = (settings: string, host = "10.1.0.2") => ({ mqtt: bridgeTo(settings, `mqtt://${host}`) });

/** Starts the hub with a reader of everything. The bridge cannot reach it before the reader has subscribed. */
async function startHub(site: MqttSite, options: SiteOptions = {}): Promise<{ hub: SiteNode; reader: MqttWire }> {
  site.cut.add("a>hub");
  const hub = await site.startApart("hub", options);
  const reader = await hub.connect("reader", PERSISTENT);
  await reader.subscribe("#", 2, { rap: true });
  site.cut.clear();
  await site.until(() => site.leader!.log.count(/is connected to/) > 0);
  return { hub, reader };
}

async function cutLine(site: MqttSite): Promise<void> {
  site.cut.add("a>hub");
  site.net.break((from, to) => from === "a" && to === "hub");
  await site.sleep(100);
}

async function drained(site: MqttSite, reader: MqttWire): Promise<string[]> {
  await site.sleep(2_000);
  await site.until(async () => await site.leader!.metric("nss_bridge_backlog_messages") === 0);
  return await reader.drain();
}

async function findings(site: MqttSite): Promise<Finding[]> {
  await site.sleep(2_000);
  return (await admin(site.leader!, "doctor.info")).findings;
}

siteTest("everything in `out` is queued, and survives a power loss after a second", to(OUT), async (site) => {
  const [device, nats] = [await site.connect("device"), await site.leader!.nats()];
  const mortal = await site.connect("mortal", { will: { topic: "s/will", payload: "3", qos: 0 } });
  await device.publish("other", "0");
  await device.publish("s/qos0", "1", 0);
  await site.sleep(10);
  await nats.publish("s.nats", "2");
  mortal.drop();
  await site.sleep(10);
  await device.publish("s/qos0", "4", 0);
  await site.sleep(1_100);
  await site.nodes[0]!.restart();
  const { reader } = await startHub(site);
  assert.deepEqual(await drained(site, reader), ["gw/s/qos0 1", "gw/s/nats 2", "gw/s/will 3", "gw/s/qos0 4"]);
});

siteTest("an orderly stop commits what is deferred", to(OUT), async (site) => {
  const node = site.leader!;
  await site.sleep(1_000);
  await (await site.connect("device")).publish("s/a", "1", 0);
  await site.sleep(10);
  await node.stop();
  await node.restart();
  await site.sleep(1_000);
  await (await node.nats()).publish("s.a", "2");
  await node.stop();
  await node.restart();
  assert.deepEqual(await drained(site, (await startHub(site)).reader), ["gw/s/a 1", "gw/s/a 2"]);
});

for (const topic of ["s/a", "queued"]) {
  siteTest(`a backlog on ${topic} drains from the disk that it has filled`, to(`${OUT}, streams: Q`), async (site) => {
    const node = site.leader!;
    node.kill();
    node.files = Object.assign(new MemoryFiles(), { reportsSpace: true, capacity: 4_000_000 });
    await node.restart();
    await (await node.nats()).api("STREAM.CREATE.Q", { name: "Q", subjects: ["queued"], retention: "workqueue" });
    const device = await site.connect("device");
    let count = 0;
    while (await device.publish(topic, "x".repeat(50_000)) === 0) count++;
    assert.ok(count > 20);
    const { reader } = await startHub(site);
    for (let i = 0; i < count; i++) await reader.receive();
    await site.until(async () => await device.publish(topic, "x".repeat(50_000)) === 0);
  });
}

siteTest("properties cross, and an expiry counts the time in the queue", to(OUT), async (site) => {
  const device = await site.connect("device");
  const properties = { contentType: "text/plain", userProperties: { a: "b" }, responseTopic: "r" };
  for (const messageExpiryInterval of [20, 100]) {
    await device.publish("s/a", `${messageExpiryInterval}`, 1, {
      properties: { ...properties, messageExpiryInterval },
    });
  }
  await site.nodes[0]!.restart();
  await site.sleep(30_000);
  const { reader } = await startHub(site);
  const packet = await reader.receive();
  const { messageExpiryInterval = 0, ...others } = packet.properties!;
  assert.deepEqual([textOf(packet), JSON.parse(JSON.stringify(others))], ["gw/s/a 100", properties]);
  assert.ok(messageExpiryInterval <= 70 && messageExpiryInterval > 50, `${messageExpiryInterval}`);
});

siteTest("retained state crosses once, and so does its removal", {}, async (site) => {
  const device = await site.connect("device");
  for (let i = 0; i < 100; i++) await device.publish(`s/${i}`, "on", 0, { retain: true });
  await site.leader!.reload(to(OUT));
  await device.publish("s/0", "not retained");
  const { hub, reader } = await startHub(site);
  assert.equal((await drained(site, reader)).length, 101);
  await site.nodes[0]!.restart();
  await (await site.connect("device")).publish("s/1", "", 0, { retain: true });
  await admin(site.leader!, "retained.rm", { filter: "s/2", before: 1e9 });
  assert.deepEqual(await drained(site, reader), ["gw/s/1 ", "gw/s/2 "]);
  assert.equal(await hub.metric("nss_mqtt_retained_messages"), 98);
});

const limited = (more: string) => ({ mqtt: `max_queued_messages: 2\n${to(`${OUT}, max_bytes: 4KB ${more}`).mqtt}` });
const hundred = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(100, "."));

siteTest(
  "a full queue refuses its publishers before any stream or subscriber has the message",
  limited(""),
  async (site) => {
    const [device, nats] = [await site.connect("device"), await site.leader!.nats()];
    await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["s.>"] });
    const accepted: string[] = [];
    for (const text of hundred) if (await device.publish("s/a", text) === 0) accepted.push(`gw/s/a ${text}`);
    assert.ok(accepted.length > 20 && accepted.length < 41, `${accepted.length}`);
    assert.equal((await nats.api("STREAM.INFO.S")).state.messages, accepted.length);
    assert.deepEqual([await device.publish("s/a", hundred[0]!), await device.publish("other", "x")], [0x97, 0]);
    await device.publish("s/a", hundred[0]!, 0);
    assert.deepEqual((await findings(site)).map(({ code }) => code).sort(), [
      "bridge_disconnected",
      "bridge_dropping",
      "queue_full",
    ]);
    assert.equal(await site.leader!.metric("nss_bridge_queue_full"), 1);
    assert.deepEqual(await drained(site, (await startHub(site)).reader), accepted);
    assert.equal(await site.leader!.metric("nss_bridge_queue_full"), 0);
  },
);

siteTest(
  "with `discard: old` a full queue keeps the newest, and counts the others",
  limited(", discard: old"),
  async (site) => {
    const device = await site.connect("device");
    for (const text of hundred) assert.equal(await device.publish("s/a", text), 0);
    const got = await drained(site, (await startHub(site)).reader);
    assert.ok(got.length > 20 && got.length < 41, `${got.length}`);
    assert.deepEqual(got, hundred.slice(-got.length).map((text) => `gw/s/a ${text}`));
    assert.equal(await site.leader!.metric("nss_bridge_dropped_total"), 100 - got.length);
  },
);

siteTest("retained state larger than the queue crosses whole", {}, async (site) => {
  const device = await site.connect("device");
  for (const [i, text] of hundred.entries()) await device.publish(`s/${i}`, text, 1, { retain: true });
  await site.leader!.reload(to(`${OUT}, max_bytes: 4KB, discard: old, max_inflight: 1`));
  await site.sleep(1_000);
  assert.equal((await drained(site, (await startHub(site)).reader)).length, 100);
});

siteTest("nothing overtakes a message that the hub's permissions deny", to(OUT), async (site) => {
  const device = await site.connect("device");
  for (const topic of ["s/a", "s/secret", "s/b"]) await device.publish(topic, "x");
  const users = (denied: string) => ({
    config: `no_auth_user: r
    authorization { users: [{ user: r, password: r }, { user: gw, password: s3cret, permissions { publish { deny: "${denied}" } } }] }`,
  });
  const { hub, reader } = await startHub(site, users("gw.s.secret"));
  await site.sleep(20_000);
  assert.deepEqual(await reader.drain(), ["gw/s/a x"]);
  assert.match((await findings(site)).map(({ cause }) => cause).join(), /"gw\/s\/secret" blocks.*not authorized/);
  Object.assign(hub.group!.options, users("other"));
  await hub.reload({});
  assert.deepEqual(await drained(site, reader), ["gw/s/secret x", "gw/s/b x"]);
});

siteTest("a work queue keeps a message until the remote has accepted it", to("streams: Q"), async (site) => {
  const nats = await site.leader!.nats();
  await nats.api("STREAM.CREATE.Q", { name: "Q", subjects: ["o.>"], retention: "workqueue" });
  const { hub, reader } = await startHub(site);
  const office = await hub.nats();
  const config = { name: "ALL", subjects: ["o.>"], max_msgs: 2, discard: "new" };
  await office.api("STREAM.CREATE.ALL", config);
  const headers = "NATS/1.0\r\nNats-Expected-Stream: Q\r\nTill: 7\r\n\r\n";
  for (const subject of ["o.1", "o.2", "o.a+b", "o.4"]) await nats.publish(subject, "x", { headers });
  await site.sleep(10_000);
  assert.equal((await nats.api("STREAM.INFO.Q")).state.messages, 2);
  assert.match((await findings(site)).map(({ cause }) => cause).join(), /"o\/a%2Bb" blocks.*maximum messages/);
  await office.api("STREAM.UPDATE.ALL", { ...config, max_msgs: 10 });
  assert.deepEqual({ ...(await reader.receive()).properties?.userProperties }, { Till: "7" });
  assert.deepEqual(await drained(site, reader), ["o/2 x", "o/a%2Bb x", "o/4 x"]);
  await site.sleep(1_000);
  assert.equal((await nats.api("STREAM.INFO.Q")).state.messages, 0);
  assert.deepEqual(await findings(site), []);
});

siteTest(
  "a stream is forwarded once, and again from its beginning if it is replaced",
  to("streams: L"),
  async (site) => {
    const fill = async (...texts: string[]) => {
      await (await site.leader!.nats()).api("STREAM.CREATE.L", { name: "L", subjects: ["l"] });
      for (const text of texts) await ask(site.leader!, "l", text);
    };
    await fill("1", "2");
    const { reader } = await startHub(site);
    assert.deepEqual(await drained(site, reader), ["l 1", "l 2"]);
    await site.nodes[0]!.restart();
    await fill("3");
    assert.deepEqual(await drained(site, reader), ["l 3"]);
    await cutLine(site);
    await (await site.leader!.nats()).api("STREAM.DELETE.L");
    assert.match((await findings(site)).map(({ cause }) => cause).join(), /"L": there is no such stream/);
    await fill("a", "b", "c", "d");
    await site.sleep(5_000);
    const [row] = (await site.leader!.page("/streaming/statusz", "list=bridges")).rows;
    assert.deepEqual([row.state, row.backlog, row.oldest_seconds], ["disconnected", 4, 5]);
    site.cut.clear();
    assert.deepEqual(await drained(site, reader), ["l a", "l b", "l c", "l d"]);
  },
);

siteTest(
  "a stream that would loop, or lose messages, is not forwarded",
  to('streams: [C, I], in: "c/#"'),
  async (site) => {
    const nats = await site.leader!.nats();
    await nats.api("STREAM.CREATE.C", { name: "C", subjects: ["c.door"] });
    await nats.api("STREAM.CREATE.I", { name: "I", subjects: ["i"], retention: "interest" });
    await startHub(site);
    const [loop, interest] = (await findings(site)).map(({ cause }) => cause);
    assert.match(loop!, /"c.door" overlaps "in"/);
    assert.match(interest!, /interest retention/);
  },
);

siteTest("a reload keeps the queue, also that of a removed bridge", to(OUT, "10.9.9.9"), async (site) => {
  const [node, device] = [site.leader!, await site.connect("device")];
  await device.publish("s/a", "1");
  assert.equal((await node.tryConnect("$bridge/hub")).connack.reasonCode, 0x85);
  assert.match(JSON.stringify(await admin(node, "session.rm", { client: "$bridge/hub" })), /queue of a bridge/);
  await node.reload({ mqtt: "" });
  await device.publish("s/a", "while it is removed");
  await node.restart();
  const [finding] = await findings(site);
  assert.deepEqual([finding?.code, node.log.count(/no longer configured, and keeps 1 /)], ["bridge_removed", 1]);
  await node.reload(to(OUT));
  await (await site.connect("device")).publish("s/a", "2");
  assert.deepEqual(await drained(site, (await startHub(site)).reader), ["gw/s/a 1", "gw/s/a 2"]);
  const pages = await Promise.all(
    ["/streaming/statusz", "/metrics", "/varz"].map((path) =>
      node.server!.page(path, new URLSearchParams("list=bridges"))
    ),
  );
  assert.doesNotMatch(JSON.stringify([node.log.lines, pages]), /s3cret/);
});

const ACCOUNTS = `no_auth_user: a
accounts { A { jetstream: enabled, users: [{ user: a, password: a }] }, B { jetstream: enabled, users: [{ user: b, password: b }] } }`;

siteTest(
  "a bridge sees only its account",
  { config: ACCOUNTS, ...to(`${OUT}, account: B, streams: S`) },
  async (site) => {
    await (await site.leader!.nats()).api("STREAM.CREATE.S", { name: "S", subjects: ["s.a"] });
    await (await site.connect("a")).publish("s/a", "1");
    await (await site.connect("b", { username: "b", password: "b" })).publish("s/b", "2");
    assert.deepEqual(await drained(site, (await startHub(site)).reader), ["gw/s/b 2"]);
  },
);

siteTest("a bridge needs no MQTT port", { mqtt: `port: 0\n${to(OUT).mqtt}` }, async (site) => {
  await assert.rejects(site.leader!.dial(1883));
  const { reader } = await startHub(site);
  await (await site.leader!.nats()).publish("s.a", "1");
  assert.deepEqual([await drained(site, reader), site.leader!.log.count(/Listening for MQTT/)], [["gw/s/a 1"], 0]);
  await site.leader!.reload({ mqtt: "port: 0" });
  await site.sleep(2_000);
  assert.deepEqual((await site.leader!.page("/streaming/statusz", "list=bridges")).rows, []);
});
