/** Greedy clients, exhausted limits, and failures of the store. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import mqttPacket from "mqtt-packet";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, type Packet, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const BROKER = "$MQTT_broker";

function sendTogether(client: MqttWire, packets: readonly object[]): void {
  const options = { protocolVersion: client.version };
  client.sendBytes(Buffer.concat(packets.map((each) => mqttPacket.generate(each as Packet, options))));
}

function subscription(messageId: number, topics: readonly string[], qos = 1): object {
  return { cmd: "subscribe", messageId, subscriptions: topics.map((topic) => ({ topic, qos })) };
}

/** Retains `r/0`, `r/1` and so on. */
async function retain(client: MqttWire, count: number, size: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    assert.equal(await client.publish(`r/${i}`, "x".repeat(size), 1, { retain: true }), 0);
  }
}

async function api(site: MqttSite, subject: string, request?: object) {
  return await (await site.leader!.nats()).api(subject, request);
}

siteTest("other clients are served while a subscription gets many retained messages", {}, async (site) => {
  const [reader, publisher] = [await site.connect("sub"), await site.connect("pub")];
  await retain(publisher, 8, 300_000);
  sendTogether(reader, [subscription(1, ["r/#"]), { cmd: "unsubscribe", messageId: 2, unsubscriptions: ["r/#"] }]);
  await publisher.publish("r/7", "new", 1, { retain: true });
  const texts = (await reader.drain()).map((text) => text.slice(0, 7));
  assert.deepEqual(texts.toSorted(), [..."0123456"].map((i) => `r/${i} xxx`).concat("r/7 new"));
  assert.notEqual(texts.at(-1), "r/7 new");
  await publisher.publish("r/7", "unsubscribed");
  assert.deepEqual(await reader.drain(), []);
});

siteTest("a flood of SUBSCRIBE takes turns with other clients", {}, async (site) => {
  const [greedy, other] = [await site.connect("greedy"), await site.connect("other")];
  await retain(other, 1, 1);
  sendTogether(greedy, [subscription(1, Array(50).fill("#"), 0), subscription(2, ["#"], 0)]);
  await other.publish("live", "1", 0);
  const texts = await greedy.drain();
  assert.deepEqual([texts.length, texts.slice(0, 10).includes("live 1")], [52, true]);
});

siteTest("retained messages that the storage limit keeps out of a queue are sent with QoS 0", {
  config: "accounts { A { jetstream { max_file: 1MB }, users: [{ user: a, password: a }] } }\nno_auth_user: a",
}, async (site) => {
  const client = await site.connect("a");
  await retain(client, 3, 250_000);
  await client.subscribe("r/#");
  assert.ok((await api(site, `STREAM.INFO.${BROKER}`)).state.bytes <= 1024 * 1024);
  assert.deepEqual((await client.drain()).map((text) => text.slice(0, 3)).sort(), ["r/0", "r/1", "r/2"]);
});

siteTest("a client drains its queue at the account's storage limit", {
  config: "accounts { A { jetstream { max_file: 100KB }, users: [{ user: a, password: a }] } }\nno_auth_user: a",
}, async (site) => {
  const first = await site.connect("sub", PERSISTENT);
  await first.subscribe("a", 2);
  await first.disconnect();
  const publisher = await site.connect("pub");
  let accepted = 0;
  for (const size of [10_000, 1]) while (await publisher.publish("a", "x".repeat(size), 2) === 0) accepted++;
  for (const id of "abcdef") await site.connect(id);
  const second = await site.connect("sub", PERSISTENT);
  assert.equal((await second.drain()).length, accepted);
  await site.sleep(100);
  assert.equal(await publisher.publish("a", "again", 2), 0);
});

siteTest("a queue does not make its client a slow consumer", {
  config: "max_payload: 100KB, max_pending: 400KB",
}, async (site) => {
  const first = await site.connect("sub", PERSISTENT);
  await first.subscribe("a");
  await first.disconnect();
  const publisher = await site.connect("pub");
  for (let i = 0; i < 20; i++) await publisher.publish("a", "x".repeat(90_000));
  assert.equal((await (await site.connect("sub", PERSISTENT)).drain()).length, 20);
});

siteTest("QoS 0 does not overtake a message that a stream captures", {}, async (site) => {
  await api(site, "STREAM.CREATE.S", { name: "S", subjects: ["s"] });
  const client = await site.connect("a");
  await client.subscribe("s", 0);
  const message = { cmd: "publish", topic: "s", retain: true };
  sendTogether(client, [{ ...message, payload: "1", qos: 1, messageId: 1 }, { ...message, payload: "2", qos: 0 }]);
  await client.next("puback");
  assert.deepEqual(await client.drain(), ["s 1", "s 2"]);
  await client.subscribe("s", 0);
  assert.deepEqual(await client.drain(), ["s 2"]);
});

siteTest("a message that cannot be retained reaches no stream", { mqtt: "max_retained_messages: 1" }, async (site) => {
  await api(site, "STREAM.CREATE.S", { name: "S", subjects: ["s"] });
  const client = await site.connect("a");
  await retain(client, 1, 1);
  assert.equal(await client.publish("s", "1", 1, { retain: true }), 0x97);
  assert.equal((await api(site, "STREAM.INFO.S")).state.messages, 0);
});

siteTest("an entry whose message is gone does not deliver another session's", {}, async (site) => {
  for (const id of "ab") {
    const client = await site.connect(id, PERSISTENT);
    await client.subscribe(id);
    await client.disconnect();
  }
  const publisher = await site.connect("pub");
  for (const topic of "ab") await publisher.publish(topic, "1");
  const { message: { seq } } = await api(site, `STREAM.MSG.GET.${BROKER}`, { last_by_subj: "m" });
  await api(site, `STREAM.MSG.DELETE.${BROKER}`, { seq, no_erase: true });
  assert.deepEqual(await (await site.connect("b", PERSISTENT)).drain(), []);
  assert.deepEqual(await (await site.connect("a", PERSISTENT)).drain(), ["a 1"]);
});

siteTest("failing reads delay a queue and refuse a subscription, and stop nobody else", {}, async (site) => {
  const node = site.nodes[0]!;
  await (await site.connect("sub", PERSISTENT)).subscribe("r/#");
  await retain(await site.connect("pub"), 12, 900_000);
  await node.restart();
  const other = await site.connect("other");
  node.files.failsRead = () => true;
  const reader = await site.connect("sub", PERSISTENT);
  assert.deepEqual(await other.subscribe("r/0"), [0x80]);
  assert.equal(await other.publish("b", "1", 2), 0);
  node.files.failsRead = undefined;
  for (let i = 0; i < 12; i++) assert.equal((await reader.receive()).topic, `r/${i}`);
  assert.equal(node.log.count(/recovering account/), 0);
});

siteTest("a will is cancelled by a reload while its CONNECT waits", {
  nodes: 3,
  config: "authorization { users: [{ user: a, password: a }] }\nno_auth_user: a",
}, async (site) => {
  const [leader, [other]] = [site.leader!, site.followers];
  const watcher = await leader.connect("watcher");
  await watcher.subscribe("will");
  await other!.connect("a");
  other!.clock.freeze();
  const connecting = leader.connect("a", { will: { topic: "will", payload: "x" } });
  await site.sleep(100);
  await leader.reload({ config: site.options.config!.replace("password: a", "$&, permissions { publish: b }") });
  const client = await connecting;
  assert.equal(await client.publish("b", "1"), 0);
  client.drop();
  await site.sleep(100);
  assert.deepEqual(await watcher.drain(), []);
});

siteTest("an update that would remove the broker's records is undone", {}, async (site) => {
  const client = await site.connect("a", PERSISTENT);
  await client.subscribe("a");
  await client.publish("a", "1");
  const { config } = await api(site, `STREAM.INFO.${BROKER}`);
  await api(site, `STREAM.UPDATE.${BROKER}`, { ...config, max_age: 5e9, duplicate_window: 1e9 });
  await site.sleep(10_000);
  assert.deepEqual(await (await site.connect("a", PERSISTENT)).drain(), ["a 1"]);
});

siteTest("an account whose stream stays unusable refuses connections with the cause", {}, async (site) => {
  await site.connect("a");
  const { config } = await api(site, `STREAM.INFO.${BROKER}`);
  await api(site, `STREAM.UPDATE.${BROKER}`, { ...config, sealed: true });
  await site.sleep(15_000);
  const { connack } = await site.nodes[0]!.tryConnect("b");
  assert.equal(connack.reasonCode, 0x88);
  assert.match(connack.properties?.reasonString ?? "", /it is sealed/);
  await api(site, `STREAM.DELETE.${BROKER}`);
  await site.sleep(2_000);
  await site.connect("b");
});

siteTest("a leader change in the middle of the retained messages loses none", { nodes: 3 }, async (site) => {
  const [leader, [follower]] = [site.leader!, site.followers];
  await retain(await leader.connect("pub"), 8, 300_000);
  const reader = await follower!.connect("sub", { properties: { receiveMaximum: 1 } });
  reader.send({ cmd: "subscribe", messageId: 1, subscriptions: [{ topic: "r/#", qos: 1, rh: 1 }] });
  const topics = new Set([(await reader.receive()).topic]);
  leader.kill(true);
  await reader.next("suback");
  while (topics.size < 8) topics.add((await reader.receive()).topic);
});

for (const [when, pause] of [["within", 0], ["after", 200_000]] as const) {
  siteTest(`QoS 2 that is repeated ${when} a stream's duplicate window is stored once`, {}, async (site) => {
    const node = site.nodes[0]!;
    await api(site, "STREAM.CREATE.S", { name: "S", subjects: ["s"] });
    const ids = Array.from({ length: 20 }, (_, i) => i + 1);
    const packets = ids.map((messageId) => ({ cmd: "publish", topic: "s", qos: 2, messageId, payload: "x" }));
    const first = await site.connect("a", PERSISTENT);
    // The power fails after the stream has stored the messages, and before the broker has recorded that.
    node.files.onSync = (done) => void node.clock.wakeAt(node.clock.now() + 10, done);
    const watcher = await node.nats();
    await watcher.subscribe("_INBOX.>");
    sendTogether(first, packets);
    await watcher.next();
    node.kill(true);
    await site.sleep(pause);
    await node.restart();
    await (await node.nats()).publish("s", "other", { headers: "NATS/1.0\r\nNats-Msg-Id: 1\r\n\r\n" });
    const second = await site.connect("a", PERSISTENT);
    sendTogether(second, packets);
    for (const _ of ids) assert.equal((await second.next("pubrec")).reasonCode ?? 0, 0);
    assert.equal((await api(site, "STREAM.INFO.S")).state.messages, ids.length + 1);
  });
}

siteTest("a refusal that closes the connection lets an earlier captured message finish", {
  mqtt: "max_retained_messages: 1",
}, async (site) => {
  await api(site, "STREAM.CREATE.S", { name: "S", subjects: ["s"] });
  const old = await site.connect("a", {}, 4);
  await retain(old, 1, 1);
  const message = { cmd: "publish", payload: "x", qos: 1 };
  sendTogether(old, [{ ...message, topic: "s", messageId: 7 }, { ...message, topic: "t", messageId: 8, retain: true }]);
  await old.ended;
  assert.deepEqual(old.inbox.map(({ cmd, messageId }) => [cmd, messageId]), [["puback", 7]]);
});
