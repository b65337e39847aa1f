/** What clients expect because Mosquitto does it. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";

const STATE = "$SYS/broker/connection/edge.hub/state";
const BRIDGE = { bridgeMode: true, will: { topic: STATE, payload: "0", qos: 1, retain: true } };

siteTest("a bridge keeps retain flags, gets none of its own messages, and reports its state", {}, async (site) => {
  const nats = await site.leader!.nats();
  await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["*.broker.>"], no_ack: true });
  const [bridge, local] = [await site.connect("edge", BRIDGE, 4), await site.connect("local")];
  await bridge.subscribe("#");
  await bridge.publish(STATE, "1", 1, { retain: true });
  await bridge.publish("own", "1");
  await local.publish("other", "2", 1, { retain: true });
  const { topic, retain } = await bridge.receive();
  assert.deepEqual([topic, retain, await bridge.drain()], ["other", true, []]);
  await local.subscribe("$SYS/broker/connection/#");
  bridge.drop();
  assert.deepEqual([await local.receive(), await local.receive()].map(textOf), [`${STATE} 1`, `${STATE} 0`]);
  assert.equal(await local.publish("$SYS/broker/version", "forged"), 0x87);
  assert.equal((await nats.api("STREAM.INFO.S")).state.messages, 0);
});

siteTest("a bridge that may not report its state connects without its will", {
  config: 'authorization { users: [{ user: a, password: a, permissions: { publish: "up.>" } }] }\nno_auth_user: a',
}, async (site) => {
  const watcher = await site.connect("watcher");
  await watcher.subscribe("$SYS/broker/connection/#");
  const bridge = await site.connect("edge", BRIDGE, 4);
  await bridge.publish(STATE, "1", 1, { retain: true });
  bridge.drop();
  await site.sleep(100);
  assert.deepEqual(await watcher.drain(), []);
});

siteTest("$SYS/broker has the figures of the client's account, and nothing of the system account", {
  nodes: 3,
  config: `system_account: SYS
    accounts {
      A { jetstream: enabled, users: [{ user: a, password: a }] }
      B { jetstream: enabled, users: [{ user: b, password: b }] }
      SYS { users: [{ user: sys, password: sys }] }
    }`,
}, async (site) => {
  const as = (username: string) => ({ username, password: username });
  const other = await site.connect("other", as("b"));
  await other.publish("a", "1", 1, { retain: true });
  const client = await site.followers[0]!.connect("a", as("a"));
  await client.subscribe("#");
  await client.publish("a", "12345");
  assert.deepEqual([await client.subscribe("$SYS/#"), await client.subscribe("$SYS/ACCOUNT/#")], [[1], [0x87]]);
  const texts = await client.drain();
  for (const text of ["clients/connected 1", "retained messages/count 0", "publish/bytes/received 5"]) {
    assert.ok(texts.includes(`$SYS/broker/${text}`), text);
  }
  assert.match(texts.join("\n"), /^\$SYS\/broker\/version \S+ version \d.*\n\$SYS\/broker\/uptime \d+ seconds$/m);
  await (await site.leader!.nats({ user: "a", pass: "a" })).publish("$SYS.broker.version", "forged");
  await site.connect("second", as("a"));
  await site.sleep(11_000);
  const later = await client.drain();
  assert.ok(later.includes("$SYS/broker/clients/connected 2"));
  assert.deepEqual(later.filter((text) => !text.startsWith("$SYS/broker/") || text.includes("forged")), []);
  await site.sleep(10_000);
  assert.ok(!(await client.drain()).some((text) => text.includes("/clients/")));
});

siteTest("a repeated PUBREC gets its PUBREL", {}, async (site) => {
  const client = await site.connect("a");
  await client.subscribe("a", 2);
  await client.publish("a", "1", 2);
  const { messageId } = await client.next("publish");
  for (const expected of [0, 0, 0x92]) {
    if (expected !== 0) client.send({ cmd: "pubcomp", messageId });
    client.send({ cmd: "pubrec", messageId });
    assert.equal((await client.next("pubrel")).reasonCode ?? 0, expected);
  }
});

siteTest("the server's own login reports no error if MQTT has closed the client port", {
  mqtt: "password_file: empty",
}, async (site) => {
  const node = site.leader!;
  assert.equal(node.log.count(/refused/), 0);
  await node.nats().catch(() => {});
  await site.until(() => node.log.count(/this port has no users/) === 1);
});

siteTest("a repeated PUBREL succeeds", {}, async (site) => {
  const client = await site.connect("a");
  await client.publish("a", "1", 2);
  client.send({ cmd: "pubrel", messageId: 1 });
  assert.equal((await client.next("pubcomp")).reasonCode ?? 0, 0);
});

siteTest("a will below $SYS is dropped, and its client is admitted", {}, async (site) => {
  const watcher = await site.connect("watcher");
  await watcher.subscribe("$SYS/broker/connection/#");
  const will = { ...BRIDGE.will, topic: "$SYS/broker/connection/site/edge/state" };
  (await site.connect("site/edge", { ...BRIDGE, will }, 4)).drop();
  await site.sleep(100);
  assert.deepEqual(await watcher.drain(), []);
});

siteTest("MQTT 3.1 ignores unused flags, and credentials that are only announced", {}, async (site) => {
  const connect = async (version: 3 | 4, flags: number) => {
    const wire = new MqttWire(await site.leader!.dial(1883), version);
    const name = new TextEncoder().encode(version === 3 ? "MQIsdp" : "MQTT");
    wire.sendBytes(Uint8Array.of(0x10, name.length + 9, 0, name.length, ...name, version, flags, 0, 0, 0, 1, 97));
    return wire;
  };
  for (const flags of [0x82, 0xc2, 0x0a, 0x22, 0x03]) {
    await assert.rejects((await connect(4, flags)).next("connack"));
    assert.equal((await (await connect(3, flags)).next("connack")).returnCode, 0);
  }
  const client = await connect(3, 0x02);
  const [subscribe, duplicate, pubrel] = [[0x80, 6, 0, 1, 0, 1, 97, 0], [0x38, 4, 0, 1, 97, 49], [0x60, 2, 0, 2]];
  client.sendBytes(Uint8Array.of(...subscribe, ...duplicate, ...pubrel));
  assert.equal(textOf(await client.receive()), "a 1");
  assert.equal((await client.next("pubcomp")).messageId, 2);
});

siteTest("$SYS/broker counts expired sessions, the most sessions, shared subscriptions and bytes", {}, async (site) => {
  const watcher = await site.connect("watcher");
  const brief = await site.connect("brief", { properties: { sessionExpiryInterval: 15 } });
  for (const client of [watcher, brief]) await client.subscribe("$share/g/a");
  await brief.disconnect();
  await (await site.connect("clean")).disconnect();
  await watcher.publish("b", "x".repeat(10_000), 1, { retain: true });
  await site.sleep(20_000);
  await watcher.subscribe("$SYS/broker/#");
  const texts = (await watcher.drain()).map((text) => text.slice("$SYS/broker/".length));
  for (const text of ["clients/total 1", "clients/maximum 2", "clients/expired 1", "shared_subscriptions/count 1"]) {
    assert.ok(texts.includes(text), text);
  }
  assert.match(texts.join("\n"), /^store\/messages\/bytes 1\d{4}$/m);
});

/** Moves the broker's stream on by 65,535 sequences from the entry of the first message, without other work. */
async function reuseIdOf(site: MqttSite, publisher: MqttWire, id: number): Promise<void> {
  const nats = await site.leader!.nats();
  const last = async (): Promise<number> => (await nats.api("STREAM.INFO.$MQTT_broker")).state.last_seq;
  // The next message has its body and then its entry.
  for (let missing; (missing = id - 1 + 65_535 - 2 - await last()) > 0;) {
    for (let i = 0; i < missing; i++) publisher.send({ cmd: "publish", topic: "filler", payload: "x", retain: true });
    await publisher.publish("barrier", "");
  }
}

for (const [qos, withheld] of [[1, "puback"], [2, "pubcomp"]] as const) {
  siteTest(`a missing ${withheld} holds one slot, and a substitute identifier survives a restart`, {}, async (site) => {
    const [first, publisher] = [await site.connect("sub", PERSISTENT), await site.connect("pub")];
    await first.subscribe("a", qos);
    await publisher.publish("a", "held", qos);
    const held = (await first.next("publish")).messageId!;
    if (qos === 2) first.send({ cmd: "pubrec", messageId: held });
    await reuseIdOf(site, publisher, held);
    await publisher.publish("a", "next", qos);
    const { messageId: substitute } = await first.next("publish");
    assert.equal(substitute, held - 1);
    await site.nodes[0]!.restart();
    const second = await site.connect("sub", PERSISTENT);
    if (qos === 1) assert.equal((await second.receive()).messageId, held);
    else second.send({ cmd: "pubcomp", messageId: (await second.next("pubrel")).messageId });
    const again = await second.receive();
    assert.deepEqual([textOf(again), again.messageId], ["a next", substitute]);
    await site.sleep(100);
    const info = await (await site.leader!.nats()).api("STREAM.INFO.$MQTT_broker", { subjects_filter: "n.*" });
    assert.equal(info.state.subjects, undefined);
  });
}
