/** Many small messages for many MQTT clients of a small server. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import { Pauses } from "../../../src/ports/time_slices.ts";
import { Subscriptions } from "../../../src/server/mqtt/subscriptions.ts";
import { SubjectIndex } from "../../../src/streaming/contents/subject_index.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { BUCKET, client, create, fillKeys, LARGE, MB, SMALL } from "./support.ts";

const COUNT = 1_000;

async function queueFor(site: MqttSite, names: string[], more = {}) {
  for (const name of names) {
    const device = await site.connect(name, PERSISTENT);
    await device.subscribe("all");
    await device.disconnect();
  }
  const publisher = await site.connect("publisher");
  for (let id = 1; id <= COUNT; id++) {
    publisher.send({ cmd: "publish", topic: "all", payload: `${id}`, qos: 1, messageId: id, ...more });
  }
  for (let id = 1; id <= COUNT; id++) await publisher.next("puback");
}

async function fill(site: MqttSite) {
  const nats = await client(site.leader!);
  await create(nats, "K", BUCKET);
  return await fillKeys(nats);
}

async function sentTo(site: MqttSite, name: string): Promise<number> {
  await site.sleep(100);
  return (await site.leader!.page("/connz", `mqtt_client=${name}`)).connections[0].out_msgs;
}

siteTest("clients that send no acks share a limit, and stop no other client", SMALL, async (site) => {
  const names = Array.from({ length: 14 }, (_, i) => `d${i}`);
  await queueFor(site, [...names, "reader"]);
  await fill(site);
  const silent: MqttWire[] = [], windows = [];
  for (const name of names) {
    silent.push(await site.connect(name, PERSISTENT));
    windows.push(await sentTo(site, name));
  }
  assert.deepEqual([windows[0], windows.at(-1)], [COUNT, 4]);
  assert.ok(windows.reduce((sum, each) => sum + each) < 3 * COUNT, `${windows}`);
  const reader = await site.connect("reader", PERSISTENT);
  for (let id = 1; id <= COUNT; id++) assert.equal((await reader.receive()).payload.toString(), `${id}`);
  for (const device of silent) device.drop();
  await site.sleep(100);
  await site.connect("d13", PERSISTENT);
  assert.equal(await sentTo(site, "d13"), COUNT);
});

siteTest("a long queue is read over many turns", {}, async (site) => {
  await queueFor(site, ["device"]);
  const device = new MqttWire(await site.leader!.dial(1883));
  const end = [...site.net.open].find(({ other }) => other === device.connection)!;
  const write = mock.method(end, "write");
  device.sendConnect("device", PERSISTENT);
  assert.equal(await sentTo(site, "device"), COUNT);
  assert.ok(write.mock.callCount() > COUNT / 100, `${write.mock.callCount()} writes`);
});

siteTest("new subscriptions copy few retained messages ahead, and get all in order", SMALL, async (site) => {
  const publisher = await site.connect("publisher");
  const topics = Array.from({ length: 1_100 }, (_, i) => `state/${i}`);
  for (const topic of topics) await publisher.publish(topic, "1", 1, { retain: true });
  for (let i = 0; i < 100; i++) await publisher.subscribe(`other/${i}`);
  await fill(site);
  for (const qos of [0, 1] as const) {
    const device = await site.connect(`d${qos}`);
    await device.subscribe("state/#", qos);
    const sent = await sentTo(site, `d${qos}`);
    assert.ok(qos === 0 ? sent === topics.length : sent > 32 && sent < 100, `${sent} are sent without an ack`);
    for (const topic of topics) assert.equal((await device.receive()).topic, topic);
    assert.deepEqual(await device.drain(), []);
  }
});

/** Stores 4 MB of sessions for each 100. */
async function addLargeSessions(site: MqttSite, count: number) {
  for (let i = 0; i < count; i++) await (await site.connect(`${i}`.padEnd(30_000, "x"), PERSISTENT)).disconnect();
}

siteTest("connections that arrive during a start do not take the room of stored sessions", SMALL, async (site) => {
  const node = site.leader!;
  await addLargeSessions(site, 100);
  assert.ok(await fill(site) > 100);
  node.kill();
  // Work takes no virtual time otherwise.
  const slowed = [
    mock.getter(Pauses.prototype, "isDue", () => !node.isImporting),
    mock.method(Pauses.prototype, "pause", () => site.sleep(2)),
  ];
  try {
    node.start();
    await site.until(() => node.dial(1883).then(() => true, () => false));
    await Promise.all(Array.from({ length: 600 }, () => node.dial(1883)));
    await site.sleep(1_500);
  } finally {
    for (const each of slowed) each.mock.restore();
  }
  const connections = await node.metric("nss_mqtt_connections");
  assert.ok(connections > 100 && connections < 220, `${connections} connections`);
});

siteTest("each device that a burst has admitted can subscribe once", SMALL, async (site) => {
  const devices = [];
  for (let i = 0; i < 100; i++) devices.push(await site.connect(`d${i}`, PERSISTENT));
  await fill(site);
  await Promise.all(Array.from({ length: 300 }, () => site.leader!.dial(1883)));
  for (const [i, device] of devices.entries()) assert.deepEqual(await device.subscribe(`commands/${i}`), [1]);
  assert.deepEqual(await devices[0]!.subscribe("further"), [0x97]);
});

siteTest("a warning precedes the limit of an account's sessions", SMALL, async (site) => {
  const warnings = async () => JSON.stringify(await site.leader!.page("/streaming/statusz")).match(/wills take \d+ %/);
  await addLargeSessions(site, 90);
  assert.equal(await warnings(), null);
  await addLargeSessions(site, 130);
  await site.sleep(5_000);
  assert.equal((await warnings())?.[0], "wills take 94 %");
});

for (const cause of ["a clean start", "a clean start before a crash", "the expiry of messages"]) {
  siteTest(`${cause} removes long queues in several commits`, SMALL, async (site) => {
    const [node, names] = [site.leader!, Array.from({ length: 30 }, (_, i) => `d${i}`)];
    await queueFor(site, names, { properties: { messageExpiryInterval: 20 } });
    const stored = async () => (await (await node.nats()).api("STREAM.INFO.$MQTT_broker")).state.messages;
    const { removeAll } = SubjectIndex.prototype;
    let [largest, mayCrash] = [0, cause.includes("crash")];
    const removal = mock.method(SubjectIndex.prototype, "removeAll", function (this: SubjectIndex, all: number[]) {
      largest = Math.max(largest, all.length);
      if (mayCrash && all.length > COUNT) site.clock.soon(() => mayCrash && node.kill());
      removeAll.call(this, all);
    });
    try {
      if (cause.includes("expiry")) await site.sleep(20_000);
      else await Promise.allSettled(names.map((name) => site.connect(name)));
      await site.sleep(2_000);
      assert.equal(node.isUp, !mayCrash);
      mayCrash = false;
      if (!node.isUp) await node.restart().then(() => site.sleep(2_000));
    } finally {
      removal.mock.restore();
    }
    assert.ok(largest > COUNT && largest < 10_000, `${largest} records are removed at once`);
    assert.ok(await stored() < 100);
  });
}

for (const protocol of ["MQTT", "NATS"]) {
  siteTest(`a burst over ${protocol} waits for many slow readers, and reaches all`, SMALL, async (site) => {
    const [node, count] = [site.leader!, 200];
    const devices = await Promise.all(Array.from({ length: 60 }, (_, i) => site.connect(`d${i}`)));
    for (const device of devices) {
      await device.subscribe("all", 0);
      const end = [...site.net.open].find(({ other }) => other === device.connection)!;
      const write = end.write.bind(end);
      end.write = (bytes) => site.sleep(bytes.length / 100).then(() => write(bytes));
    }
    const payload = "x".repeat(2_000);
    const publishers = await Promise.all(
      Array.from({ length: 4 }, (_, i) => protocol === "MQTT" ? site.connect(`p${i}`) : node.nats()),
    );
    for (const publisher of publishers) {
      if (publisher instanceof MqttWire) {
        for (let i = 0; i < count / 4; i++) await publisher.publish("all", payload, 0);
      } else {await publisher.connection.write(
          new TextEncoder().encode(`PUB all 2000\r\n${payload}\r\n`.repeat(count / 4)),
        );}
    }
    await site.sleep(100);
    const { connections } = await node.page("/connz");
    const pending = connections.reduce((sum: number, each: { pending_bytes: number }) => sum + each.pending_bytes, 0);
    assert.ok(pending > 1e6 && pending < 6e6, `${pending} bytes wait`);
    await site.until(() => devices.every(({ inbox }) => inbox.length === count));
  });
}

siteTest("many publishers with QoS 0 are not read while the broker waits for its disk", SMALL, async (site) => {
  const devices = await Promise.all(Array.from({ length: 50 }, (_, i) => site.connect(`d${i}`)));
  const read = async () => (await site.leader!.page("/varz")).in_msgs;
  const [before, resume] = [await read(), site.stallDisks()];
  devices[0]!.send({ cmd: "publish", topic: "first", payload: "1", qos: 1, messageId: 1, retain: true });
  for (const device of devices) for (let i = 0; i < 300; i++) await device.publish("state", "1", 0);
  await site.sleep(100);
  assert.ok(await read() - before < 5_000, `${await read() - before} are read`);
  resume();
  await site.until(async () => await read() - before > 15_000);
});

siteTest("ack_wait keeps payloads once, within a limit", { ...SMALL, mqtt: 'ack_wait: "5s"' }, async (site) => {
  const publisher = await site.connect("publisher");
  // Each round needs the memory that the one before has freed.
  for (const [round, end] of ["ack", "drop", "ack"].entries()) {
    const devices = [await site.connect(`a${round}`, {}, 4), await site.connect(`b${round}`, {}, 4)];
    for (const device of devices) await device.subscribe(`to/${round}`);
    for (let i = 0; i < 6; i++) await publisher.publish(`to/${round}`, new Uint8Array(500_000).fill(10 * round + i));
    await site.sleep(7_000);
    const sent = devices.flatMap(({ inbox }) => inbox).filter((packet) => packet.cmd === "publish");
    const repeated = sent.filter(({ dup }) => dup).map(({ payload }) => Number(payload[0]) - 10 * round);
    assert.deepEqual([sent.length - repeated.length, repeated.sort()], [12, [0, 0, 1, 1, 2, 2, 3]]);
    for (const device of devices) await (end === "ack" ? device.drain() : device.drop());
    await site.sleep(100);
  }
});

siteTest("a refusal for memory names the remedy, if the client takes that", SMALL, async (site) => {
  const options = [{}, { requestProblemInformation: false }, { maximumPacketSize: 100 }];
  const devices = await Promise.all(options.map((properties, i) => site.connect(`d${i}`, { properties })));
  await fill(site);
  const topic = "t".repeat(60_000);
  for (let i = 0; await devices[0]!.publish(topic + i, "1", 1, { retain: true }) === 0;) i++;
  for (const [i, device] of devices.entries()) {
    device.send({ cmd: "publish", topic, payload: "1", qos: 1, retain: true, messageId: 1 });
    const subscriptions = Array.from({ length: 20 }, (_, i) => ({ topic: topic + i, qos: 1 }));
    for (const each of subscriptions) device.send({ cmd: "subscribe", messageId: 2, subscriptions: [each] });
    const puback = await device.next("puback");
    let suback;
    for (const _ of subscriptions) suback = await device.next("suback");
    assert.deepEqual([puback.reasonCode, suback?.granted], [0x97, [0x97]]);
    for (const ack of [puback, suback]) {
      assert.match(ack?.properties?.reasonString ?? "", i === 0 ? /^insufficient memory: .*purge/ : /^$/);
    }
  }
});

/** Each session takes about 0.2 MB. The restarted process is near its limit. */
async function restartWithSessions(site: MqttSite, count: number) {
  for (let i = 0; i < count; i++) {
    const device = await site.connect(`d${i}`, PERSISTENT);
    for (let k = 0; k < 10; k++) await device.subscribe(`${i}/${k}${"/x".repeat(110)}`);
    await device.disconnect();
  }
  site.options = { ...SMALL, ownMemory: 60 * MB };
  await site.nodes[0]!.restart();
  await site.sleep(5_000);
}

siteTest("sessions within the budget are recovered whatever the process takes", LARGE, async (site) => {
  await restartWithSessions(site, 45);
  assert.equal((await site.connect("d44", PERSISTENT)).connack.sessionPresent, true);
});

siteTest("sessions that do not fit are read once, and are intact when there is room", LARGE, async (site) => {
  await restartWithSessions(site, 80);
  assert.ok(site.leader!.log.count(/its sessions do not fit into the memory/) > 0);
  const added = mock.method(Subscriptions.prototype, "add");
  await site.sleep(5_000).finally(() => added.mock.restore());
  assert.equal(added.mock.callCount(), 0);
  site.options = SMALL;
  await site.sleep(5_000);
  assert.equal((await site.connect("d79", PERSISTENT)).connack.sessionPresent, true);
});

siteTest("a purge of the sessions that do not fit lets clients in", LARGE, async (site) => {
  await restartWithSessions(site, 80);
  assert.equal((await (await client(site.leader!)).api("STREAM.PURGE.$MQTT_broker")).success, true);
  await site.sleep(5_000);
  assert.equal((await site.connect("d0", PERSISTENT)).connack.sessionPresent, false);
});

siteTest("refused connections are counted", SMALL, async (site) => {
  const node = site.leader!;
  await fill(site);
  const before = await node.metric("nss_memory_refused_total");
  for (let i = 0; i < 200; i++) await node.dial(4222);
  await node.dial(1883);
  await site.sleep(100);
  const admitted = (await node.page("/connz", "limit=1")).total;
  const refused = await node.metric("nss_memory_refused_total") - before;
  assert.ok(refused > 10 && Math.abs(200 - admitted - refused) < 6, `${admitted} admitted, ${refused} refused`);
});

siteTest(
  "a full leader keeps fewer QoS 0 messages for a node that it cannot reach",
  { ...SMALL, nodes: 3 },
  async (site) => {
    const [leader, follower] = [site.leader!, site.followers[0]!];
    await (await follower.connect("device")).subscribe("all");
    const nats = await leader.nats();
    await fill(site);
    site.isolate(follower);
    for (let i = 0; i < 20; i++) await nats.publish("all", new Uint8Array(MB / 2));
    await site.sleep(100);
    const dropped = await leader.metric("nss_mqtt_dropped_total");
    assert.ok(dropped > 10 && dropped < 18, `${dropped}`);
  },
);
