import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";

const will = (payload: string, properties = {}) => ({ will: { topic: "will", payload, qos: 2, properties } });

async function storedRecords(site: MqttSite): Promise<number> {
  await site.sleep(100);
  return (await (await site.nodes[0]!.nats()).api("STREAM.INFO.$MQTT_broker")).state.messages;
}

for (const version of [3, 4, 5] as const) {
  siteTest(`a session of protocol level ${version} keeps its queue through a power loss`, {}, async (site) => {
    const first = await site.connect("sub", PERSISTENT, version);
    assert.deepEqual(await first.subscribe("a/#", 2), [2]);
    await first.disconnect();
    const publisher = await site.connect("pub", {}, version);
    for (const qos of [0, 1, 2] as const) await publisher.publish(qos === 1 ? "a" : "a/é >", `qos ${qos}`, qos);
    await site.nodes[0]!.restart();
    const second = await site.connect("sub", PERSISTENT, version);
    assert.equal(second.connack.sessionPresent, version > 3);
    assert.deepEqual(await second.drain(), ["a qos 1", "a/é > qos 2"]);
    await second.disconnect();
    await (await site.connect("sub", {}, version)).disconnect();
    // The record of the accepted publishes is kept for 20 s.
    await site.sleep(22_000);
    assert.equal(await storedRecords(site), 0);
  });
}

siteTest("a QoS 2 message that is repeated after a restart is delivered once", {}, async (site) => {
  await (await site.connect("sub", PERSISTENT)).subscribe("a", 2);
  const message = { cmd: "publish", topic: "a", payload: "once", qos: 2, messageId: 7 };
  for (const dup of [false, true]) {
    const publisher = await site.connect("pub", PERSISTENT);
    publisher.send({ ...message, dup });
    await publisher.next("pubrec");
    await site.nodes[0]!.restart();
  }
  assert.deepEqual(await (await site.connect("sub", PERSISTENT)).drain(), ["a once"]);
});

siteTest("after PUBREC a restarted server sends PUBREL, not the message", {}, async (site) => {
  const first = await site.connect("sub", PERSISTENT);
  await first.subscribe("a", 2);
  await first.publish("a", "once", 2);
  const { messageId } = await first.next("publish");
  first.send({ cmd: "pubrec", messageId });
  await first.next("pubrel");
  await site.nodes[0]!.restart();
  const second = await site.connect("sub", PERSISTENT);
  assert.equal((await second.next("pubrel")).messageId, messageId);
  assert.deepEqual(await second.drain(), []);
});

siteTest("retained messages are replaced, deleted, expired and kept through a power loss", {}, async (site) => {
  const publisher = await site.connect("pub");
  const retain = (topic: string, payload: string, properties = {}) =>
    publisher.publish(topic, payload, 1, { retain: true, properties });
  for (const topic of ["r/ü 1", "r/2", "$r/3"]) await retain(topic, "old");
  await retain("r/ü 1", "new", { messageExpiryInterval: 100 });
  await retain("r/2", "");
  await retain("r/4", "brief", { messageExpiryInterval: 5 });
  await site.sleep(10_000);
  await site.nodes[0]!.restart();
  const reader = await site.connect("sub");
  await reader.subscribe("#");
  const kept = await reader.receive();
  assert.deepEqual([textOf(kept), kept.retain, kept.properties?.messageExpiryInterval], ["r/ü 1 new", true, 90]);
  await reader.subscribe("$r/+", 0);
  await reader.subscribe("r/ü 1", 0);
  assert.deepEqual(await reader.drain(), ["$r/3 old", "r/ü 1 new"]);
});

siteTest("a will follows a lost connection, a timeout and a takeover, but no DISCONNECT", {}, async (site) => {
  const watcher = await site.connect("watcher");
  await watcher.subscribe("will", 2);
  await (await site.connect("a", will("normal"))).disconnect();
  await (await site.connect("a", will("asked"))).disconnect({ reasonCode: 4 });
  (await site.connect("a", will("lost"))).drop();
  const silent = await site.connect("a", { ...will("silent"), keepalive: 2 });
  const since = site.clock.now();
  assert.equal(await silent.closeReason(), 0x8d);
  assert.equal(Math.round((site.clock.now() - since) / 100), 30);
  const replaced = await site.connect("a", will("replaced"));
  await site.connect("a");
  assert.equal(await replaced.closeReason(), 0x8e);
  assert.deepEqual(await watcher.drain(), ["will asked", "will lost", "will silent", "will replaced"]);
});

siteTest("No Local also keeps a client's own will from it", {}, async (site) => {
  const first = await site.connect("a", { ...PERSISTENT, ...will("own") });
  await first.subscribe("will", 2, { nl: true });
  await first.disconnect({ reasonCode: 4 });
  await (await site.connect("b", will("other"))).disconnect({ reasonCode: 4 });
  assert.deepEqual(await (await site.connect("a", PERSISTENT)).drain(), ["will other"]);
});

siteTest("a delayed will waits through a restart, and a reconnect cancels it", {}, async (site) => {
  await (await site.connect("watcher", PERSISTENT)).subscribe("will", 2);
  for (const id of ["gone", "back"]) await site.connect(id, { ...PERSISTENT, ...will(id, { willDelayInterval: 60 }) });
  await site.nodes[0]!.restart();
  const watcher = await site.connect("watcher", PERSISTENT);
  await site.sleep(50_000);
  await site.connect("back", PERSISTENT);
  assert.deepEqual(await watcher.drain(), []);
  await site.sleep(20_000);
  assert.deepEqual(await watcher.drain(), ["will gone"]);
});

siteTest("a session ends after its expiry, which the configuration limits", {
  mqtt: 'consumer_inactive_threshold: "30s"',
}, async (site) => {
  const first = await site.connect("a", PERSISTENT);
  assert.equal(first.connack.properties?.sessionExpiryInterval, 30);
  await first.subscribe("a");
  await first.disconnect();
  const publisher = await site.connect("pub");
  await publisher.publish("a", "queued");
  await publisher.disconnect();
  await site.sleep(29_000);
  assert.equal(await storedRecords(site), 4);
  await site.sleep(2_000);
  assert.equal(await storedRecords(site), 0);
  assert.equal((await site.connect("a", PERSISTENT)).connack.sessionPresent, false);
});

siteTest("members of a shared subscription take turns, and one that ends hands its messages over", {}, async (site) => {
  const [a, b, publisher] = [await site.connect("a"), await site.connect("b"), await site.connect("pub")];
  for (const member of [a, b]) await member.subscribe("$share/g/work");
  for (const job of "1234") await publisher.publish("work", job);
  assert.deepEqual(await b.drain(), ["work 2", "work 4"]);
  await a.disconnect();
  assert.deepEqual(await b.drain(), ["work 1", "work 3"]);
});

siteTest("a client gets no more than its receive maximum, and nothing above its packet size", {}, async (site) => {
  const reader = await site.connect("sub", { properties: { receiveMaximum: 2, maximumPacketSize: 100 } });
  await reader.subscribe("a");
  const publisher = await site.connect("pub");
  for (const payload of ["1", "x".repeat(100), "2", "3"]) await publisher.publish("a", payload);
  await site.sleep(100);
  assert.equal(reader.inbox.length, 2);
  assert.deepEqual(await reader.drain(), ["a 1", "a 2", "a 3"]);
});

siteTest("ack_wait repeats a delivery to MQTT 3.1.1, but not to MQTT 5", { mqtt: 'ack_wait: "5s"' }, async (site) => {
  const readers = [await site.connect("old", {}, 4), await site.connect("new")];
  for (const reader of readers) await reader.subscribe("a");
  await (await site.connect("pub")).publish("a", "1");
  await site.sleep(7_000);
  const duplicates = readers.map(({ inbox }) => inbox.map((packet) => packet.cmd === "publish" && packet.dup));
  assert.deepEqual(duplicates, [[false, true], [false]]);
});

siteTest("messages of max_payload pass through a follower and a queue", { nodes: 3 }, async (site) => {
  const [one, two] = site.followers;
  const first = await one!.connect("sub", PERSISTENT);
  await first.subscribe("big");
  await first.disconnect();
  const publisher = await two!.connect("pub");
  const payloads = [1, 2, 3, 4, 5, 6].map((fill) => Buffer.alloc(1024 * 1024, fill));
  for (const payload of payloads) await publisher.publish("big", payload);
  const second = await two!.connect("sub", PERSISTENT);
  for (const payload of payloads) assert.ok(payload.equals((await second.receive()).payload as Buffer));
  await publisher.publish("big", Buffer.alloc(1024 * 1024 + 1), 0);
  assert.equal(await publisher.closeReason(), 0x95);
});

siteTest("clients of the other nodes stay connected when the leader dies with its own", { nodes: 3 }, async (site) => {
  const [leader, [one, two]] = [site.leader!, site.followers];
  const [watcher, publisher] = [await one!.connect("watcher"), await two!.connect("pub", will("publisher"))];
  await watcher.subscribe("#", 2);
  await leader.connect("victim", will("victim"));
  leader.kill(true);
  await publisher.publish("a", "during the election", 2);
  await site.sleep(15_000);
  assert.deepEqual(await watcher.drain(), ["a during the election", "will victim"]);
});

siteTest("a node that is cut off closes its clients before their wills are published", { nodes: 3 }, async (site) => {
  const [one, two] = site.followers;
  const [watcher, victim] = [await one!.connect("watcher"), await two!.connect("victim", will("victim"))];
  await watcher.subscribe("will", 2);
  site.isolate(two!);
  assert.equal(await victim.closeReason(), undefined);
  assert.deepEqual(await watcher.drain(), []);
  await two!.connectInVain("late");
  site.cut.clear();
  await site.sleep(10_000);
  assert.deepEqual(await watcher.drain(), ["will victim"]);
});

siteTest(
  "a CONNECT whose CONNACK is lost between the nodes has its will published once",
  { nodes: 3 },
  async (site) => {
    const [leader, [follower]] = [site.leader!, site.followers];
    const watcher = await leader.connect("watcher");
    await watcher.subscribe("will", 2);
    site.cut.add(`${leader.name}>${follower!.name}`);
    const first = follower!.connectInVain("twin", will("first"));
    await site.sleep(100);
    await leader.connect("twin");
    site.net.break((from, to) => from.length === 1 && to.length === 1);
    site.cut.clear();
    await first;
    assert.deepEqual(await watcher.drain(), ["will first"]);
  },
);

siteTest("a node that shuts down tells its clients, and their wills need no timeout", { nodes: 3 }, async (site) => {
  const [one, two] = site.followers;
  const [watcher, victim] = [await one!.connect("watcher"), await two!.connect("victim", will("victim"))];
  await watcher.subscribe("will", 2);
  await two!.stop();
  assert.equal(await victim.closeReason(), undefined);
  assert.deepEqual(await watcher.drain(), ["will victim"]);
});

siteTest("deleting the broker's stream ends the sessions, and the broker begins again", {}, async (site) => {
  const client = await site.connect("a", PERSISTENT);
  await (await site.nodes[0]!.nats()).api("STREAM.DELETE.$MQTT_broker");
  assert.equal(await client.closeReason(), 0x98);
  assert.equal((await site.connect("a", PERSISTENT)).connack.sessionPresent, false);
});
