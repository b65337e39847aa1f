import assert from "node:assert/strict";
import { Router } from "../../../src/server/mqtt/router.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const LIMIT = 100 * 1024;
/** The reserve for connections, and that for published wills. */
const RESERVES = 2 * 32 * 1024;
const LIMITED = {
  config: `accounts { A { jetstream { max_file: ${LIMIT} }, users: [{ user: a, password: a }] } }\nno_auth_user: a`,
};
const SMALL_SERVER = { memory: 64 * 1024 * 1024 };

const will = (topic: string, more: object = {}) => ({ will: { topic, payload: "x".repeat(900), qos: 1, ...more } });
const attempt = (site: MqttSite, id: string, more: object = {}) => site.leader!.tryConnect(id, more);

async function assertNearLimit(site: MqttSite): Promise<void> {
  await site.sleep(100);
  const { storage } = await (await site.leader!.nats()).api("INFO");
  assert.ok(storage > LIMIT * 0.9 && storage <= LIMIT + RESERVES, `${storage} bytes`);
}

async function fill(publisher: MqttWire, topic: string): Promise<number> {
  let accepted = 0;
  for (const size of [10_000, 1]) while (await publisher.publish(topic, "x".repeat(size)) === 0) accepted++;
  return accepted;
}

const WAYS: Record<string, (site: MqttSite, i: number) => Promise<unknown>> = {
  "retained wills": async (site, i) => (await attempt(site, `${i}`, will(`status/${i}`, { retain: true }))).drop(),
  "queued wills": async (site, i) => (await attempt(site, `${i}`, will("queued"))).drop(),
  "armed wills": (site, i) => attempt(site, `${i}`, will("other")),
  "delayed wills": async (site, i) => {
    const delayed = will("other", { properties: { willDelayInterval: 9_999 } });
    (await attempt(site, `${i}`, { ...PERSISTENT, ...delayed })).drop();
  },
  "sessions": async (site, i) => (await attempt(site, `${i}`.padEnd(800), PERSISTENT)).drop(),
  "connections": (site, i) => attempt(site, `${i}`.padEnd(800)),
};

for (const [what, store] of Object.entries(WAYS)) {
  siteTest(`${what} stay near the storage limit, also after a restart`, LIMITED, async (site) => {
    const reader = await site.connect("reader", PERSISTENT);
    await reader.subscribe("queued");
    await reader.disconnect();
    for (let i = 0; i < 400; i++) {
      if (i === 200) await site.leader!.restart();
      await store(site, i);
    }
    await assertNearLimit(site);
    assert.equal((await site.connect("reader", PERSISTENT)).connack.sessionPresent, true);
  });
}

siteTest("sessions that resume with wills stay near the storage limit", LIMITED, async (site) => {
  for (let i = 0; i < 200; i++) await (await site.connect(`${i}`, PERSISTENT)).disconnect();
  for (let i = 0; i < 200; i++) await attempt(site, `${i}`, { ...PERSISTENT, ...will("w") });
  await assertNearLimit(site);
});

siteTest(
  "at the storage limit a client resumes with a large will, subscribes again and drains",
  LIMITED,
  async (site) => {
    const first = await site.connect("sub", PERSISTENT);
    await first.subscribe("a");
    await first.disconnect();
    const accepted = await fill(await site.connect("pub"), "a");
    assert.equal((await attempt(site, "new".repeat(99), PERSISTENT)).connack.reasonCode, 0x97);
    for (let i = 0; i < 50; i++) await attempt(site, `${i}`, will("w"));
    const second = await site.connect("sub", { ...PERSISTENT, ...will("w", { payload: "x".repeat(60_000) }) });
    assert.deepEqual([await second.subscribe("a"), await second.subscribe("b")], [[1], [0x97]]);
    assert.equal((await second.drain()).length, accepted);
  },
);

siteTest("at the storage limit a retained message is cleared with any QoS", LIMITED, async (site) => {
  const [publisher, absent] = [await site.connect("pub"), await site.connect("absent", PERSISTENT)];
  for (const qos of [1, 2]) await publisher.publish(`status/${qos}`, "x", 1, { retain: true });
  await absent.subscribe("#");
  await absent.disconnect();
  for (const qos of [1, 2] as const) {
    await fill(publisher, "a");
    assert.equal(await publisher.publish("status/none", "", qos, { retain: true }), 0x97);
    assert.equal(await publisher.publish(`status/${qos}`, "", qos, { retain: true }), 0);
  }
  const reader = await site.connect("reader");
  await reader.subscribe("status/+");
  assert.deepEqual(await reader.drain(), []);
  await assertNearLimit(site);
});

siteTest("at the storage limit a clean session subscribes, within the reserve", LIMITED, async (site) => {
  const publisher = await site.connect("pub");
  await publisher.publish("status", "x".repeat(1_000), 1, { retain: true });
  const absent = await site.connect("absent", PERSISTENT);
  await absent.subscribe("b");
  await absent.disconnect();
  await fill(publisher, "b");
  const reader = await site.connect("reader");
  assert.deepEqual(await reader.subscribe("status"), [1]);
  const { topic, qos } = await reader.receive();
  assert.deepEqual([topic, qos], ["status", 0]);
  let count = 0;
  while (count < 100 && (await reader.subscribe(`${count}`.padEnd(900, "x")))[0] === 1) count++;
  assert.ok(count > 5 && count < 20, `${count} filters`);
  await assertNearLimit(site);
});

siteTest(
  "at the storage limit a will is queued and retained, and far above it sent with QoS 0",
  LIMITED,
  async (site) => {
    const [absent, live] = [await site.connect("absent", PERSISTENT), await site.connect("live")];
    await absent.subscribe("#");
    await absent.disconnect();
    await live.subscribe("status");
    const device = () => site.connect("device", will("status", { retain: true }));
    const first = await device();
    await fill(live, "a");
    first.drop();
    assert.equal((await live.receive()).qos, 1);
    let last;
    do (await device()).drop(); while ((last = await live.receive()).qos === 1);
    assert.equal(last.topic, "status");
    assert.equal(site.leader!.log.count(/the will on "status" is sent with QoS 0: resource limits/), 1);
    assert.equal(site.leader!.log.count(/is not retained/), 0);
  },
);

siteTest(
  "filters have a memory limit, which a restart does not apply to stored ones",
  { memory: 2 ** 27 },
  async (site) => {
    const filter = (i: number) => `${i}/${"a/".repeat(1_400)}#`;
    const client = await site.connect("a", PERSISTENT);
    let count = 0;
    while ((await client.subscribe(filter(count)))[0] === 1) count++;
    assert.ok(count > 40 && count < 80, `${count} filters`);
    assert.equal(site.leader!.log.count(/have reached 21 MB of memory/), 1);
    client.send({ cmd: "unsubscribe", messageId: client.newId(), unsubscriptions: [filter(0)] });
    assert.deepEqual(await client.subscribe(filter(count)), [1]);
    await client.disconnect();
    site.options = SMALL_SERVER;
    await site.leader!.restart();
    const resumed = await site.connect("a", PERSISTENT);
    assert.equal(await site.leader!.metric("nss_mqtt_subscriptions"), count);
    // The stored filters exceed the smaller server's whole budget, and the queue still has its minimum.
    assert.equal(await resumed.publish(filter(count).replace("#", "x"), "1"), 0);
    await resumed.publish(filter(count).replace("#", "x"), "0", 0);
    assert.equal((await resumed.drain()).length, 2);
  },
);

siteTest("long retained topics have a memory limit, also after a restart", SMALL_SERVER, async (site) => {
  let client = await site.connect("a");
  const topic = (i: number) => `${i}`.padStart(2_900, "a");
  const retain = (name: string, payload = "x") => client.publish(name, payload, 1, { retain: true });
  let count = 0;
  while (count < 1_500 && await retain(topic(count)) === 0) count++;
  assert.equal(count, Math.floor(8 * 2 ** 20 / (2 * 2_900)));
  await site.leader!.restart();
  client = await site.connect("a");
  assert.equal(await retain(topic(count)), 0x97);
  assert.deepEqual([await retain("short"), await retain(topic(0), "replaced"), await retain(topic(1), "")], [0, 0, 0]);
  assert.deepEqual([await retain(topic(count)), await retain(topic(count + 1))], [0, 0x97]);
});

siteTest("the wills of absent clients have a memory limit", SMALL_SERVER, async (site) => {
  const large = { ...PERSISTENT, ...will("w", { payload: "x".repeat(65_000), properties: { willDelayInterval: 60 } }) };
  let count = 0;
  for (let client; (client = await attempt(site, `${count}`, large)).connack.reasonCode === 0; count++) client.drop();
  assert.ok(count > 100 && count < 130, `${count} wills`);
  await site.leader!.connectInVain("clean", { will: large.will });
  await site.connect("0", large);
  await site.sleep(61_000);
  await site.connect("new", large);
});

siteTest("a request that makes the broker fail does not do so in a loop", {}, async (site) => {
  const { route } = Router.prototype;
  let failures = 0;
  Router.prototype.route = function (message, ...rest) {
    if (message.subject === "planted.bug") assert.fail(`failure ${++failures}`);
    return route.call(this, message, ...rest);
  };
  try {
    const [cause, other] = [await site.connect("cause"), await site.connect("other")];
    await assert.rejects(cause.publish("planted/bug", "x"), /has ended before puback/);
    assert.equal(await other.publish("a", "x"), 0);
    await site.sleep(10_000);
    assert.equal(failures, 2);
  } finally {
    Router.prototype.route = route;
  }
});

siteTest("unreleased QoS 2 messages have a memory limit, also after a restart", SMALL_SERVER, async (site) => {
  const publish = async (client: MqttWire, first: number, count = 1) => {
    for (let i = 0; i < count; i++) {
      client.send({ cmd: "publish", topic: "t", payload: "", qos: 2, messageId: first + i });
    }
    let reason;
    for (let i = 0; i < count; i++) reason = (await client.next("pubrec")).reasonCode ?? 0;
    return reason;
  };
  for (let i = 0; i < 32; i++) assert.equal(await publish(await site.connect(`${i}`, PERSISTENT), 1, 1_024), 0);
  await site.leader!.restart();
  const client = await site.connect("other");
  assert.deepEqual([await publish(client, 1), await publish(client, 2)], [0, 0x97]);
  await site.connect("0");
  assert.equal(await publish(client, 2), 0);
});
