import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import mqttPacket from "mqtt-packet";
import { siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, type Packet, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { rounds } from "../../support/series.ts";

siteTest("sessions, subscriptions and retained messages have limits", {
  mqtt: "max_sessions: 1, max_subscriptions: 1, max_retained_messages: 1",
}, async (site) => {
  const client = await site.connect("a");
  assert.equal((await site.nodes[0]!.tryConnect("b")).connack.reasonCode, 0x97);
  assert.deepEqual([await client.subscribe("a"), await client.subscribe("b"), await client.subscribe("a")], [[1], [
    0x97,
  ], [1]]);
  const reasons = [];
  for (const topic of "xyx") reasons.push(await client.publish(topic, "1", 1, { retain: true }));
  assert.deepEqual(reasons, [0, 0x97, 0]);
});

siteTest("a full queue misses new messages, and stalls nobody", { mqtt: "max_queued_messages: 2" }, async (site) => {
  const [stuck, live] = [await site.connect("stuck"), await site.connect("live")];
  for (const reader of [stuck, live]) await reader.subscribe("a");
  for (const payload of "123") {
    assert.equal(await live.publish("a", payload), 0);
    assert.deepEqual(await live.drain(), [`a ${payload}`]);
  }
  assert.deepEqual(await stuck.drain(), ["a 1", "a 2"]);
  assert.equal(site.nodes[0]!.log.count(/queue of client "stuck".* raise max_queued_messages/), 1);
  assert.equal(await site.nodes[0]!.metric("nss_mqtt_overflowed_total"), 1);
});

siteTest("QoS 0 that a slow client misses is reported", {
  config: "max_payload: 1KB, max_pending: 4KB",
}, async (site) => {
  const node = site.nodes[0]!;
  const reader = await site.connect("sub");
  await reader.subscribe("r/#", 0);
  const { connection } = await node.nats();
  await connection.write(new TextEncoder().encode(`PUB r.a 900\r\n${"x".repeat(900)}\r\n`.repeat(5)));
  const missed = 5 - (await reader.drain()).length;
  assert.ok(missed > 0);
  assert.deepEqual([await node.metric("nss_mqtt_dropped_total"), node.log.count(/misses QoS 0/)], [missed, 1]);
});

siteTest("QoS 0 that the clients of a slow node miss is reported", { nodes: 3 }, async (site) => {
  const [leader, [slow]] = [site.leader!, site.followers];
  await (await slow!.connect("sub")).subscribe("a", 0);
  const publisher = await leader.connect("pub");
  slow!.clock.freeze();
  for (let i = 0; i < 25; i++) await publisher.publish("a", new Uint8Array(1_000_000));
  assert.ok(await leader.metric("nss_mqtt_dropped_total") > 0);
  assert.ok(leader.log.count(/node ".*" is too slow, so its clients miss QoS 0/) > 0);
});

siteTest("QoS 2 can be refused and downgraded", {
  mqtt: "reject_qos2_publish: true, downgrade_qos2_subscribe: true",
}, async (site) => {
  const client = await site.connect("a");
  assert.deepEqual([client.connack.properties?.maximumQoS, await client.subscribe("a", 2)], [1, [1]]);
  await assert.rejects(client.publish("a", "1", 2));
  assert.equal(await client.closeReason(), 0x9b);
});

for (const nodes of [1, 3] as const) {
  siteTest(
    `full disks on ${nodes} nodes refuse publishes, and lose none that they have acknowledged`,
    { nodes },
    async (site) => {
      const first = await site.connect("sub", PERSISTENT);
      await first.subscribe("a", 2);
      await first.disconnect();
      const publisher = await site.connect("pub");
      for (const { files } of site.nodes) files.capacity = files.used + 2_000_000;
      void site.sleep(8_000).then(() => site.nodes.forEach(({ files }) => files.capacity = Infinity));
      const accepted: string[] = [];
      for (let i = 0; i < 100; i++, await site.sleep(200)) {
        const reason = await publisher.publish("a", String(i).padEnd(100_000), 2);
        if (reason === 0) accepted.push(`a ${i}`);
        else assert.equal(reason, 0x97);
      }
      assert.ok(accepted.includes("a 99") && (nodes === 3 || accepted.length < 100));
      await site.leader!.restart();
      const second = await site.leader!.connect("sub", PERSISTENT);
      assert.deepEqual((await second.drain()).map((text) => text.trim()), accepted);
    },
  );
}

siteTest("after a refusal that closes the connection, no later publish overtakes", {
  mqtt: "max_retained_messages: 1",
}, async (site) => {
  const [reader, old] = [await site.connect("sub"), await site.connect("pub", {}, 4)];
  await reader.publish("taken", "1", 1, { retain: true });
  await reader.subscribe("a");
  const packets = [true, false].map((retain, i) =>
    mqttPacket.generate({ cmd: "publish", topic: "a", payload: "x", qos: 1, dup: false, retain, messageId: i + 1 })
  );
  old.sendBytes(Buffer.concat(packets));
  await old.ended;
  assert.deepEqual([old.inbox, await reader.drain()], [[], []]);
});

const BAD_PACKETS: readonly (readonly [what: string, bytes: readonly number[], reason: number])[] = [
  ["a length of five bytes", [0x30, 0xff, 0xff, 0xff, 0xff, 1], 0x81],
  ["the announcement of 256 MB", [0x30, 0xff, 0xff, 0xff, 0x7f], 0x95],
  ["QoS 3", [0x36, 6, 0, 1, 97, 0, 1, 0], 0x81],
  ["a wildcard in a topic", [0x30, 4, 0, 1, 35, 0], 0x90],
  ["a topic that is not UTF-8", [0x30, 4, 0, 1, 0xff, 0], 0x90],
  ["an unknown topic alias", [0x30, 6, 0, 0, 3, 0x23, 0, 1], 0x82],
  ["topic alias 0", [0x30, 7, 0, 1, 97, 3, 0x23, 0, 0], 0x94],
  ["SUBSCRIBE without a filter", [0x82, 3, 0, 1, 0], 0x82],
  ["a second CONNECT", [0x10, 13, 0, 4, 77, 81, 84, 84, 5, 2, 0, 0, 0, 0, 0], 0x82],
  ["a CONNACK", [0x20, 3, 0, 0, 0], 0x82],
];

siteTest("bad input closes its connection with the right reason code", {}, async (site) => {
  for (const [what, bytes, reason] of BAD_PACKETS) {
    const client = await site.connect("a");
    client.sendBytes(Uint8Array.from(bytes));
    assert.equal(await client.closeReason(), reason, what);
  }
  for (const greeting of ["", "CONNECT {}\r\n", "\x10\x7f"]) {
    const stranger = new MqttWire(await site.nodes[0]!.dial(1883));
    if (greeting !== "") stranger.sendBytes(Buffer.from(greeting));
    await stranger.ended;
    assert.deepEqual(stranger.inbox, []);
  }
});

const properties = { userProperties: { a: "b" }, responseTopic: "r", messageExpiryInterval: 9, contentType: "t" };
const SAMPLES = [
  {
    cmd: "connect",
    protocolVersion: 5,
    clientId: "fuzz",
    ...PERSISTENT,
    will: { topic: "w", payload: "x", properties },
  },
  { cmd: "subscribe", messageId: 1, subscriptions: [{ topic: "#", qos: 2 }, { topic: "$share/g/+", qos: 1 }] },
  { cmd: "publish", messageId: 2, qos: 2, retain: true, topic: "a", payload: "x", properties },
  { cmd: "publish", messageId: 3, qos: 1, topic: "a/b", payload: "x", properties: { topicAlias: 1 } },
  ...["pubrel", "puback", "pubrec", "pubcomp"].map((cmd) => ({ cmd, messageId: 2 })),
  { cmd: "unsubscribe", messageId: 4, unsubscriptions: ["#"] },
  { cmd: "disconnect", reasonCode: 4, properties: { sessionExpiryInterval: 1 } },
].map((packet) => mqttPacket.generate(packet as Packet, { protocolVersion: 5 }));

siteTest("mutated packets harm no other client, and cause no recovery", {}, async (site) => {
  const { random, nodes: [node] } = site;
  const [bystander, nats] = [await site.connect("bystander"), await node!.nats()];
  await bystander.subscribe("#", 0);
  await nats.subscribe(">");
  for (let round = 0; round < rounds(300, 10_000); round++) {
    const bytes = Buffer.concat([SAMPLES[0]!, ...Array.from({ length: 8 }, () => random.pick(SAMPLES.slice(1)))]);
    for (let i = random.below(4); i > 0; i--) {
      bytes[random.below(bytes.length)] = random.pick([0, 1, 0xff, random.below(256)]);
    }
    const client = new MqttWire(await node!.dial(1883));
    client.onPacket = () => {};
    const split = random.between(1, bytes.length - 1);
    for (const part of [bytes.subarray(0, split), bytes.subarray(split)]) client.sendBytes(part);
    await site.sleep(random.below(3));
    client.drop();
  }
  assert.equal(await bystander.publish("a", "alive"), 0);
  await nats.flush();
  assert.ok(nats.messages.length > 100);
  assert.equal(node!.log.count(/recovering account/), 0);
});

siteTest("only a connection without CONNECT, or silent beyond its keep-alive, times out", {}, async (site) => {
  const secondsUntilEnd = async ({ ended }: MqttWire) => {
    const since = site.clock.now();
    await ended;
    return Math.round((site.clock.now() - since) / 1_000);
  };
  const unlimited = await site.connect("unlimited", { keepalive: 0 });
  assert.equal(await secondsUntilEnd(new MqttWire(await site.nodes[0]!.dial(1883))), 10);
  const pinging = await site.connect("pinging", { keepalive: 20 });
  for (let i = 0; i < 3; i++) {
    await site.sleep(25_000);
    pinging.send({ cmd: "pingreq" });
    await pinging.next("pingresp");
  }
  assert.deepEqual([await secondsUntilEnd(pinging), await pinging.closeReason()], [30, 0x8d]);
  assert.equal(await unlimited.publish("a", "1"), 0);
});

for (const [maxPayload, announced] of [["1024", 768], ["300", 150], ["512MB", 268_435_455]] as const) {
  siteTest(`with max_payload ${maxPayload}, CONNACK announces ${announced} bytes`, {
    config: `max_payload: ${maxPayload}, max_pending: 1GB`,
  }, async (site) => assert.equal((await site.connect("a")).connack.properties?.maximumPacketSize, announced));
}

siteTest("no packet of the announced size ends the connection", { config: "max_payload: 1024" }, async (site) => {
  const client = await site.connect("a");
  const publish = (properties: object) => {
    const packet = { cmd: "publish", topic: "a", payload: "x".repeat(200), qos: 2, messageId: 1, properties };
    const { length } = mqttPacket.generate(packet as Packet, { protocolVersion: 5 });
    return client.publish("a", "x".repeat(200 + 768 - length), 2, { properties });
  };
  const usual = { correlationData: Buffer.alloc(256), contentType: "t", payloadFormatIndicator: true };
  assert.deepEqual([await publish(usual), await publish({ userProperties: { [" ".repeat(400)]: "" } })], [0, 0x83]);
});

siteTest("a packet may have 10,000 properties or filters", {}, async (site) => {
  for (const [count, reason] of [[10_000, undefined], [10_001, 0x97]] as const) {
    const properties = { userProperties: { a: Array(count).fill("b") } };
    const packets = [
      { cmd: "publish", topic: "a", payload: "", properties },
      { cmd: "unsubscribe", messageId: 1, unsubscriptions: Array(count).fill("a") },
    ];
    for (const packet of packets) {
      const client = await site.connect("a");
      client.send(packet);
      await client.disconnect();
      assert.equal(await client.closeReason(), reason);
    }
  }
});

siteTest("the oldest incomplete CONNECTs are closed, and others log in", { memory: 2 ** 26 }, async (site) => {
  const strangers: MqttWire[] = [];
  for (let i = 0; i < 6; i++, await site.sleep(10)) {
    strangers.push(new MqttWire(await site.nodes[0]!.dial(1883)));
    strangers[i]!.sendBytes(Buffer.concat([Buffer.from([0x10, 0xc0, 0x84, 0x3d]), Buffer.alloc(999_999)]));
  }
  assert.deepEqual(strangers.map(({ isEnded }) => isEnded), [true, true, false, false, false, false]);
  const large = await site.connect("a", { will: { topic: "w", payload: "x".repeat(65_535) } });
  assert.equal(await large.publish("a", new Uint8Array(1_000_000)), 0);
  assert.equal(strangers[2]!.isEnded, false);
});

siteTest(
  "the subjects of streams and the filters of consumers share a memory limit",
  { memory: 2 ** 26 },
  async (site) => {
    const nats = await site.nodes[0]!.nats();
    const patterns = (name: string) => Array.from({ length: 10 }, (_, i) => `${name}.${i}${".a".repeat(2_000)}`);
    const create = async (name: string, subjects = patterns(name)) =>
      (await nats.api(`STREAM.CREATE.${name}`, { name, subjects })).error?.err_code;
    assert.deepEqual([await create("A"), await create("A"), await create("B"), await create("C", ["C.>"])], [
      undefined,
      undefined,
      10023,
      undefined,
    ]);
    const request = { stream_name: "C", config: { durable_name: "d", filter_subjects: patterns("C") } };
    assert.match((await nats.api("CONSUMER.CREATE.C.d", request)).error.description, /more than 32768 tokens/);
    await nats.api("STREAM.DELETE.A");
    assert.equal((await nats.api("CONSUMER.CREATE.C.d", request)).error, undefined);
    assert.equal(await create("B"), 10023);
  },
);

siteTest(
  "a client beyond max_connections gets no CONNACK, so that it tries again",
  { config: "max_connections: 1" },
  async (site) => {
    const first = await site.connect("a");
    await site.leader!.connectInVain("b");
    assert.equal(await first.publish("t", "x"), 0);
    await first.disconnect();
    await site.connect("b");
  },
);
