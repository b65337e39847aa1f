/** NATS clients and streams publish with QoS 1, so that an absent device gets their messages. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";

async function request(nats: NatsWire, subject: string, payload: string, header = "") {
  const reply = `_INBOX.${nats.connection.local.port}.${
    encodeURIComponent(subject + payload + header).replaceAll(".", "")
  }`;
  await nats.subscribe(reply);
  await nats.publish(subject, payload, { reply, headers: header && `NATS/1.0\r\n${header}\r\n\r\n` });
  return JSON.parse((await nats.next(reply)).payload);
}

async function leaveDevice(node: SiteNode, login: object = {}): Promise<void> {
  const device = await node.connect("device", { ...PERSISTENT, ...login });
  await device.subscribe("cmd/#");
  await device.disconnect();
}

siteTest("a request's reply follows the commit of the queue and of the retained copy", { nodes: 3 }, async (site) => {
  const nats = await site.followers[0]!.nats();
  await site.sleep(100);
  assert.deepEqual(await request(nats, "$MQTT.publish.state", "on", "Mqtt-Retain: true"), { queued: 0, missed: 0 });
  await leaveDevice(site.leader!);
  for (const { files, clock } of site.nodes) files.onSync = (done) => void clock.wakeAt(clock.now() + 20, done);
  await request(nats, "$MQTT.publish.cmd.a", "stale", "Mqtt-Message-Expiry: 1");
  const headers = "Mqtt-Response-Topic: done/a\r\nunit: s";
  assert.deepEqual(await request(nats, "$MQTT.publish.cmd.a", "open", headers), { queued: 1, missed: 0 });
  for (const node of site.nodes) node.kill(true);
  await site.sleep(2_000);
  for (const node of site.nodes) node.start();
  await site.until(() => site.leader !== undefined);
  const device = await site.leader!.connect("device", PERSISTENT);
  const command = await device.receive();
  const { responseTopic, userProperties } = command.properties!;
  assert.deepEqual([textOf(command), command.qos, responseTopic, { ...userProperties }], ["cmd/a open", 1, "done/a", {
    unit: "s",
  }]);
  await device.subscribe("state");
  assert.deepEqual(await device.drain(), ["state on"]);
});

siteTest("a request that is invalid or exceeds a limit is refused with its cause", {
  mqtt: "max_retained_messages: 1, max_queued_messages: 1",
}, async (site) => {
  const nats = await site.leader!.nats();
  await leaveDevice(site.leader!);
  await request(nats, "$MQTT.publish.cmd.a", "1", "Mqtt-Retain: true");
  assert.deepEqual(await request(nats, "$MQTT.publish.cmd.a", "2"), { queued: 0, missed: 1 });
  for (
    const [subject, header, cause] of [
      ["$MQTT.publish.cmd.b", "Mqtt-Retain: true", /max_retained_messages/],
      ["$MQTT.publish.cmd.b", "Mqtt-Retain: yes", /use true or false/],
      ["$MQTT.publish.cmd.b", "Mqtt-Message-Expiry: 1h", /number of seconds/],
      ["$MQTT.publish.$SYS.broker.version", "", /is reserved/],
      ["$MQTT.publish.a+b", "", /no topic maps to it/],
      ["$MQTT.feed", "", /only a consumer/],
    ] as const
  ) assert.match((await request(nats, subject, "x", header)).error.description, cause);
});

siteTest("a request needs the permission for its subject, and stays in its account", {
  config: `accounts {
    A { jetstream: enabled, users: [{ user: a, password: a, permissions: { publish: { deny: "cmd.secret" } } }] }
    B { jetstream: enabled, users: [{ user: b, password: b }] }
  }`,
}, async (site) => {
  const login = { username: "a", password: "a" };
  await leaveDevice(site.leader!, login);
  const [own, other] = [
    await site.leader!.nats({ user: "a", pass: "a" }),
    await site.leader!.nats({ user: "b", pass: "b" }),
  ];
  await own.publish("$MQTT.publish.cmd.secret", "denied", { reply: "_INBOX.x" });
  await own.publish("$MQTT.publish.cmd.open", "allowed", { reply: "$MQTT.publish.cmd.secret" });
  assert.equal((await request(other, "$MQTT.publish.cmd.open", "foreign")).queued, 0);
  await site.sleep(100);
  assert.deepEqual(await (await site.connect("device", { ...PERSISTENT, ...login })).drain(), ["cmd/open allowed"]);
});

siteTest("a hub's commands cross a leaf outage, a restart and the device's absence, in order", {
  config: `jetstream { store_dir: "/data", domain: shop }
    leafnodes { remotes: [{ url: "nats://10.1.0.2:7422" }] }`,
}, async (site) => {
  const edge = site.nodes[0]!;
  const hub = await site.startOther(
    "hub",
    'jetstream { store_dir: "/data", domain: hub }\nleafnodes { port: 7422 }\nstreaming { id: hub }',
  );
  const nats = await hub.nats();
  await nats.api("STREAM.CREATE.OUTBOX", { name: "OUTBOX", subjects: ["shop.cmd.>"] });
  const local = await edge.nats();
  const source = {
    name: "OUTBOX",
    external: { api: "$JS.hub.API" },
    subject_transforms: [{ src: "shop.>", dest: ">" }],
  };
  await local.api("STREAM.CREATE.COMMANDS", { name: "COMMANDS", sources: [source], retention: "workqueue" });
  const config = { durable_name: "mqtt", deliver_subject: "$MQTT.feed", ack_policy: "explicit", max_ack_pending: 1 };
  await local.api("CONSUMER.CREATE.COMMANDS.mqtt", { stream_name: "COMMANDS", config });
  await leaveDevice(edge);
  const sent: string[] = [];
  const sendSome = async () => {
    for (let i = 0; i < 5; i++) await request(nats, "shop.cmd.door", String(sent.push(`cmd/door ${sent.length + 1}`)));
  };
  await sendSome();
  await site.sleep(15_000);
  assert.equal((await request(nats, "$MQTT.publish.cmd.door", "for the hub's broker")).queued, 0);
  site.cut.add("a>hub").add("hub>a");
  site.net.break((from, to) => [from, to].includes("a") && [from, to].includes("hub"));
  await sendSome();
  await edge.restart();
  site.cut.clear();
  await site.sleep(60_000);
  assert.deepEqual(await (await edge.connect("device", PERSISTENT)).drain(), sent);
  assert.equal((await (await edge.nats()).api("STREAM.INFO.COMMANDS")).state.messages, 0);
});

async function createFeed(nats: NatsWire, more: object = {}): Promise<void> {
  await nats.api("STREAM.CREATE.COMMANDS", { name: "COMMANDS", subjects: ["cmd.>"], retention: "workqueue" });
  const config = { durable_name: "mqtt", deliver_subject: "$MQTT.feed", ack_policy: "explicit", max_ack_pending: 1 };
  await nats.api("CONSUMER.CREATE.COMMANDS.mqtt", { stream_name: "COMMANDS", config: { ...config, ...more } });
}

/** Returns what the device gets while the consumer repeats its deliveries. */
async function commandsOfDevice(site: MqttSite): Promise<string[]> {
  const device = await site.connect("device", PERSISTENT);
  const texts: string[] = [];
  for (let round = 0; round < 5; round++) {
    texts.push(...await device.drain());
    await site.sleep(1_500);
  }
  return texts;
}

for (const mqtt of ["max_queued_messages: 2", "max_queued_bytes: 2500"]) {
  siteTest(`a feed waits for a queue that is full at ${mqtt}`, { mqtt }, async (site) => {
    const nats = await site.leader!.nats();
    await createFeed(nats);
    await leaveDevice(site.leader!);
    const names = [..."abcde"];
    for (const name of names) await request(nats, `cmd.${name}`, "x".repeat(1_000));
    await site.sleep(5_000);
    assert.equal((await nats.api("STREAM.INFO.COMMANDS")).state.messages, 3);
    assert.deepEqual((await commandsOfDevice(site)).map((text) => text[4]), names);
  });
}

siteTest("a command expires while it waits in the stream", { mqtt: "max_queued_messages: 1" }, async (site) => {
  const nats = await site.leader!.nats();
  await createFeed(nats);
  await leaveDevice(site.leader!);
  await request(nats, "cmd.a", "first");
  await request(nats, "cmd.a", "stale", "Mqtt-Message-Expiry: 3");
  await request(nats, "cmd.a", "fresh", "Mqtt-Message-Expiry: 60");
  await site.sleep(5_000);
  assert.deepEqual(await commandsOfDevice(site), ["cmd/a first", "cmd/a fresh"]);
});

siteTest("with an order by subject, a full queue holds up only its own commands", {
  nodes: 3,
  mqtt: "max_queued_messages: 2",
}, async (site) => {
  const nats = await site.leader!.nats();
  await createFeed(nats, { max_ack_pending: 1_000, ack_wait: 5e9, metadata: { "nss.order_by": "subject" } });
  const absent = await site.connect("device", PERSISTENT);
  await absent.subscribe("cmd/a");
  await absent.disconnect();
  const present = await site.followers[0]!.connect("present", PERSISTENT);
  await present.subscribe("cmd/b");
  for (const text of "12345") await request(nats, "cmd.a", text);
  await request(nats, "cmd.b", "open");
  assert.equal(textOf(await present.receive()), "cmd/b open");
  await site.leader!.restart();
  await site.sleep(6_000);
  assert.deepEqual((await commandsOfDevice(site)).map((text) => text.at(-1)), [..."12345"]);
});
