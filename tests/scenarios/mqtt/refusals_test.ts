/** A message that an ack has refused reaches nobody. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const ONE_REPLICA = "stream_replicas: 1";
/** Has space for one message of {@link LARGE}. */
const SMALL_ACCOUNT =
  "accounts { A { jetstream { max_file: 100KB }, users: [{ user: a, password: a }] } }\nno_auth_user: a";
const LARGE = "x".repeat(60_000);

async function leaveSubscriber(site: MqttSite): Promise<void> {
  const subscriber = await site.connect("sub", PERSISTENT);
  await subscriber.subscribe("a", 2);
  await subscriber.disconnect();
}

for (const nodes of [1, 3] as const) {
  siteTest(
    `NATS subscribers get only what the stream has stored, in order, on ${nodes} node(s)`,
    { nodes },
    async (site) => {
      const nats = await (site.followers[0] ?? site.leader!).nats();
      await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["s"], max_msg_size: 200 });
      await nats.subscribe("s");
      const client = await site.connect("pub");
      for (const qos of [1, 2] as const) assert.equal(await client.publish("s", LARGE, qos, { retain: true }), 0x83);
      for (const [i, qos] of [1, 0, 2, 0, 1].entries()) {
        client.send({ cmd: "publish", topic: "s", payload: String(i), qos, messageId: 10 + i });
      }
      await site.sleep(500);
      assert.deepEqual(nats.messages.map(({ payload }) => payload), [..."01234"]);
      await site.leader!.restart();
      await site.sleep(3_000);
      assert.equal((await (await site.leader!.nats()).api("STREAM.INFO.S")).state.messages, 5);
    },
  );
}

for (const [qos, retain] of [[1, false], [1, true], [2, false]] as const) {
  const name = `QoS ${qos}${
    retain ? ", retained," : ""
  } that has filled the store is acknowledged after a leader change`;
  siteTest(name, { nodes: 3, config: SMALL_ACCOUNT, mqtt: ONE_REPLICA }, async (site) => {
    const [leader, [follower]] = [site.leader!, site.followers];
    if (!retain) await leaveSubscriber(site);
    const publisher = await follower!.connect("pub");
    site.cut.add(`${leader.name}>${follower!.name}`);
    const reason = publisher.publish("a", LARGE, qos, { retain });
    await site.sleep(100);
    leader.kill();
    assert.equal(await reason, 0);
    assert.equal(await publisher.publish("a", LARGE, qos, { retain }), 0x97);
    const subscriber = await follower!.connect("sub", PERSISTENT);
    if (retain) await subscriber.subscribe("a", 0);
    assert.deepEqual(await subscriber.drain(), [`a ${LARGE}`]);
  });
}

siteTest("a repetition that the first copy keeps out of a stream is not refused", { nodes: 3 }, async (site) => {
  const [leader, [follower]] = [site.leader!, site.followers];
  await (await leader.nats()).api("STREAM.CREATE.S", { name: "S", subjects: ["s"], max_msgs: 1, discard: "new" });
  const publisher = await follower!.connect("pub");
  site.cut.add(`${leader.name}>${follower!.name}`);
  publisher.send({ cmd: "publish", topic: "s", payload: "1", qos: 1, messageId: 1 });
  await site.sleep(100);
  leader.kill();
  assert.equal(await publisher.closeReason(), undefined);
  assert.deepEqual(publisher.inbox, []);
});

siteTest("a client's duplicate is refused only if no copy can be stored", { config: SMALL_ACCOUNT }, async (site) => {
  await leaveSubscriber(site);
  await (await site.leader!.nats()).api("STREAM.CREATE.S", { name: "S", subjects: ["s"], max_msg_size: 1 });
  const publisher = await site.connect("pub");
  assert.equal(await publisher.publish("s", "too large", 1, { dup: true }), 0x80);
  assert.equal(await publisher.publish("a", LARGE), 0);
  publisher.send({ cmd: "publish", topic: "a", payload: LARGE, qos: 1, messageId: 2, dup: true });
  assert.equal(await publisher.closeReason(), undefined);
});

const IF_EMPTY = { properties: { userProperties: { "Nats-Expected-Last-Sequence": "0" } } };

siteTest("a repetition that fails a condition because of its first copy has an unknown outcome", {
  nodes: 3,
}, async (site) => {
  const [leader, [follower]] = [site.leader!, site.followers];
  await (await leader.nats()).api("STREAM.CREATE.S", { name: "S", subjects: ["s"] });
  const publisher = await follower!.connect("pub");
  site.cut.add(`${leader.name}>${follower!.name}`);
  const reason = publisher.publish("s", "1", 1, IF_EMPTY);
  await site.sleep(100);
  leader.kill();
  assert.equal(await reason, 0x80);
  assert.equal(await publisher.publish("s", "1", 1, { ...IF_EMPTY, dup: true }), 0x80);
  assert.equal(await publisher.publish("s", "2", 1, IF_EMPTY), 0x83);
  assert.equal((await (await follower!.nats()).api("STREAM.INFO.S")).state.messages, 1);
});

for (const [version, qos] of [[4, 1], [4, 2], [5, 1]] as const) {
  const name = `a stream stores nothing after a QoS ${qos} message that a version ${version} client will repeat`;
  siteTest(name, { config: SMALL_ACCOUNT }, async (site) => {
    const nats = await site.leader!.nats();
    await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["s"] });
    await nats.api("STREAM.CREATE.FILLER", { name: "FILLER", subjects: ["filler"] });
    await nats.subscribe("s");
    const payloads = ["1", LARGE, "3", "4"];
    const sendFrom = async (first: number) => {
      const publisher = await site.connect("pub", PERSISTENT, version);
      for (const [i, payload] of [...payloads.entries()].slice(first)) {
        publisher.send({ cmd: "publish", topic: "s", payload, qos, messageId: 1 + i, dup: true });
      }
      await site.sleep(500);
      return (await nats.api("STREAM.INFO.S")).state.messages;
    };
    await (await site.connect("filler")).publish("filler", LARGE);
    assert.equal(await sendFrom(0), 1);
    await nats.api("STREAM.DELETE.FILLER");
    assert.equal(await sendFrom(1), 4);
    assert.deepEqual(nats.messages.map(({ payload }) => payload), payloads);
  });
}

siteTest(
  "a small message does not overtake one that almost full disks refuse",
  { nodes: 3 },
  async (site) => {
    const nats = await site.leader!.nats();
    await nats.api("STREAM.CREATE.S", { name: "S", subjects: ["s"] });
    const publisher = await site.connect("pub", PERSISTENT, 4);
    for (const { files } of site.nodes) Object.assign(files, { reportsSpace: true, capacity: files.used + 900_000 });
    await site.sleep(2_000);
    for (const [i, payload] of ["1", "x".repeat(1_000_000), "3", "4"].entries()) {
      publisher.send({ cmd: "publish", topic: "s", payload, qos: 1, messageId: 1 + i });
      // In one commit with the large message, the first would be refused too.
      if (i === 0) await site.sleep(100);
    }
    await site.sleep(1_000);
    assert.deepEqual(publisher.inbox.map(({ cmd }) => cmd), ["puback"]);
    assert.equal((await nats.api("STREAM.INFO.S")).state.messages, 1);
  },
);

siteTest("a version 4 client repeats a message that has filled the store before a leader change", {
  nodes: 3,
  config: SMALL_ACCOUNT,
  mqtt: ONE_REPLICA,
}, async (site) => {
  const [leader, [follower]] = [site.leader!, site.followers];
  await leaveSubscriber(site);
  const publisher = await follower!.connect("pub", PERSISTENT, 4);
  site.cut.add(`${leader.name}>${follower!.name}`);
  publisher.send({ cmd: "publish", topic: "a", payload: LARGE, qos: 1, messageId: 1 });
  await site.sleep(100);
  leader.kill();
  await publisher.closeReason();
  assert.deepEqual(publisher.inbox, []);
  assert.deepEqual(await (await follower!.connect("sub", PERSISTENT)).drain(), [`a ${LARGE}`]);
  await site.sleep(500);
  assert.equal(await (await follower!.connect("pub", PERSISTENT, 4)).publish("a", LARGE, 1, { dup: true }), 0);
});

siteTest("PUBCOMP reports no success for a message that PUBREC has refused", {}, async (site) => {
  await (await site.leader!.nats()).api("STREAM.CREATE.S", { name: "S", subjects: ["s"], max_msg_size: 200 });
  const client = await site.connect("pub");
  for (const [payload, reasons] of [[LARGE, [0x83, 0x92]], ["x", [0, 0]]] as const) {
    client.send({ cmd: "publish", topic: "s", payload, qos: 2, messageId: 1 });
    const received = await client.next("pubrec");
    client.send({ cmd: "pubrel", messageId: 1 });
    assert.deepEqual([received.reasonCode, (await client.next("pubcomp")).reasonCode], reasons);
  }
});
