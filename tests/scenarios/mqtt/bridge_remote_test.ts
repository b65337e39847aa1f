/** A bridge and a remote whose packets the test writes: limits, refusals, versions and lost sessions. */
import assert from "node:assert/strict";
import type { Finding } from "../../../src/protocol/monitoring/diagnosis.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttWire, PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";
import { answerPings, bridgeTo, ScriptedRemote } from "../../support/mqtt/scripted_remote.ts";
import { admin } from "../operations/edge_site.ts";

const OUT = 'prefix: "gw/", out: "s/#"';
const BOTH = `${OUT}, in: "c/#"`;
const out = { mqtt: bridgeTo(OUT) }, both = { mqtt: bridgeTo(BOTH) };

async function publishAll(site: MqttSite, ...texts: string[]): Promise<void> {
  const device = await site.connect("device");
  for (const [topic, payload] of texts.map((text) => text.split(" "))) {
    assert.equal(await device.publish(topic!, payload!), 0);
  }
}

async function findings(site: MqttSite): Promise<Finding[]> {
  await site.sleep(100);
  return (await admin(site.leader!, "doctor.info")).findings;
}

async function waiting(site: MqttSite, wire: MqttWire, command = "publish"): Promise<number> {
  await site.sleep(400);
  return wire.inbox.filter(({ cmd }) => cmd === command).length;
}

siteTest("a bridge obeys the limits in CONNACK, and skips only what is too large", out, async (site) => {
  const device = await site.connect("device");
  for (const payload of ["1", "x".repeat(200), "2", "3"]) {
    await device.publish("s/a", payload, 0, { retain: payload === "1" });
  }
  const remote = await ScriptedRemote.listen(site);
  const properties = { receiveMaximum: 2, maximumQoS: 1, maximumPacketSize: 100, retainAvailable: false };
  const wire = await remote.accept({ properties: { ...properties, serverKeepAlive: 7 } });
  const { clean, clientId, username, properties: asked } = remote.connect;
  assert.deepEqual([clean, clientId, username, asked?.sessionExpiryInterval], [false, "gw", "gw", 0xffff_ffff]);
  await site.sleep(1_000);
  assert.equal(await waiting(site, wire), 2);
  const got = [await wire.receive(), await wire.receive(), await wire.receive()];
  assert.deepEqual(
    got.map((each) => [textOf(each), each.qos, each.retain]),
    [1, 2, 3].map((n) => [`gw/s/a ${n}`, 1, false]),
  );
  const since = site.clock.now();
  await wire.next("pingreq");
  assert.ok(site.clock.now() - since <= 7_000);
  assert.equal(await site.leader!.metric("nss_bridge_dropped_total"), 1);
  assert.match((await findings(site))[0]!.cause, /"s\/a" is above the remote's size limit/);
});

siteTest("a refused message is retried alone, ever more slowly, until its remedy is applied", out, async (site) => {
  await publishAll(site, "s/secret 1", "s/open 2");
  const remote = await ScriptedRemote.listen(site);
  const wire = await remote.accept();
  answerPings(site, wire);
  const refuse = async () => {
    const packet = await wire.next("publish");
    wire.send({ cmd: "pubrec", messageId: packet.messageId, reasonCode: 0x87 });
    return [textOf(packet), site.clock.now()] as const;
  };
  await refuse();
  await refuse();
  const retries = [await refuse(), await refuse(), await refuse(), await refuse(), await refuse()];
  assert.deepEqual(new Set(retries.map(([text]) => text)), new Set(["gw/s/secret 1"]));
  assert.ok(retries[4]![1] - retries[3]![1] > 2 * (retries[1]![1] - retries[0]![1]));
  const [finding] = await findings(site);
  assert.equal(finding?.code, "bridge_blocked");
  assert.match(finding.cause, /"gw\/s\/secret" blocks.*not authorized.*2 messages wait/);
  assert.match(finding.remedy, /add "s\/secret" to "skip"/);
  await site.leader!.reload({ mqtt: bridgeTo(`${OUT}, skip: "s/secret"`) });
  const next = await remote.accept({ sessionPresent: false });
  assert.equal(textOf(await next.receive()), "gw/s/open 2");
  assert.deepEqual((await findings(site)).map(({ code }) => code), ["bridge_dropping"]);
});

siteTest("a remote without MQTT 5 gets QoS 1, and refuses by closing", out, async (site) => {
  await publishAll(site, "s/big 1", "s/a 2");
  const remote = await ScriptedRemote.listen(site);
  await remote.accept({ returnCode: 1, sessionPresent: false }, 4);
  for (let i = 0; i < 3; i++) {
    const wire = await remote.accept({}, 4);
    assert.deepEqual([remote.connect.protocolVersion, (await wire.next("publish")).qos], [4, 1]);
    assert.equal(await waiting(site, wire), i === 0 ? 1 : 0);
    wire.drop();
  }
  assert.match((await findings(site)).map(({ cause }) => cause).join(), /"gw\/s\/big" blocks.*closes the connection/);
  const wire = await remote.accept({}, 4);
  assert.deepEqual([await wire.receive(), await wire.receive()].map(textOf), ["gw/s/big 1", "gw/s/a 2"]);
  assert.deepEqual(await findings(site), []);
});

siteTest(
  "a bridge that would loop without MQTT 5 is refused",
  { mqtt: bridgeTo('out: "h/#", in: "h/+"') },
  async (site) => {
    await publishAll(site, "h/a 1");
    const remote = await ScriptedRemote.listen(site);
    await remote.accept({ returnCode: 1, sessionPresent: false }, 4);
    const wire = await remote.accept({}, 4);
    await wire.ended;
    assert.deepEqual(wire.inbox, []);
    assert.match((await findings(site))[0]!.cause, /"out" "h\/#" would come back through "in" "h\/\+"/);
  },
);

siteTest("a silent line, and a remote that only answers pings, are noticed", out, async (site) => {
  const remote = await ScriptedRemote.listen(site);
  await (await remote.accept()).ended;
  assert.match((await findings(site))[0]!.cause, /silent for 8\d s/);
  await publishAll(site, "s/a 1");
  const wire = await remote.accept();
  answerPings(site, wire);
  await wire.ended;
  assert.match((await findings(site)).map(({ cause }) => cause).join(), /does not acknowledge it/);
  assert.equal((await (await remote.accept()).receive()).dup, true);
});

siteTest("the remote writes only what `in` matches", { mqtt: bridgeTo('in: ["+/x", "c/#"]') }, async (site) => {
  const nats = await site.leader!.nats();
  await nats.subscribe(">");
  const wire = await (await ScriptedRemote.listen(site)).accept();
  const properties = { userProperties: { "Nats-Schedule-Target": "other", "Till": "7" } };
  for (const topic of ["other/a", "$JS/x", "_STAN/x", "$KV/x", "_INBOX/x", "c/+", "c/a"]) {
    assert.equal(await wire.publish(topic, "1", 2, { properties }), 0);
  }
  await nats.flush();
  const got = nats.messages.filter(({ payload }) => payload === "1");
  assert.deepEqual(got.map(({ subject, headers }) => [subject, headers]), [["c.a", "NATS/1.0\r\nTill: 7\r\n\r\n"]]);
  assert.equal(await site.leader!.metric("nss_bridge_dropped_total"), 6);
});

siteTest("an incoming message gets no ack before it is durable, and none if it is refused", both, async (site) => {
  const nats = await site.leader!.nats();
  const config = { name: "C", subjects: ["c.>"], max_msgs: 1, discard: "new" };
  await nats.api("STREAM.CREATE.C", config);
  const remote = await ScriptedRemote.listen(site);
  const wire = await remote.accept();
  const send = (to: MqttWire, id: number, dup = false) =>
    to.send({ cmd: "publish", topic: "gw/c/a", payload: `${id}`, qos: 1, messageId: id, dup });
  await wire.next("subscribe");
  const resume = site.stallDisks();
  send(wire, 1);
  assert.equal(await waiting(site, wire, "puback"), 0);
  resume();
  for (const id of [2, 3]) send(wire, id);
  await wire.ended;
  assert.deepEqual(wire.inbox.map((each) => [each.cmd, each.messageId]), [["puback", 1]]);
  assert.match((await findings(site)).map(({ cause }) => cause).join(), /cannot store a message on "gw\/c\/a"/);
  await nats.api("STREAM.UPDATE.C", { ...config, max_msgs: 30 });
  const next = await remote.accept();
  for (const id of [2, 3]) send(next, id, true);
  assert.deepEqual([(await next.next("puback")).messageId, (await next.next("puback")).messageId], [2, 3]);
  assert.deepEqual(await findings(site), []);
});

siteTest(
  "a remote that has lost the session gets the subscriptions and the unacknowledged again",
  both,
  async (site) => {
    const door = await site.connect("door", PERSISTENT);
    await door.subscribe("c/#", 2);
    await publishAll(site, "s/a 1");
    const remote = await ScriptedRemote.listen(site);
    const first = await remote.accept({ sessionPresent: false });
    await first.next("publish");
    first.send({ cmd: "publish", topic: "gw/c/a", payload: "old", qos: 2, messageId: 9 });
    await first.next("pubrec");
    first.drop();
    const second = await remote.accept({ sessionPresent: false });
    const [{ topic, nl, rap } = {}] = (await second.next("subscribe")).subscriptions;
    assert.deepEqual([topic, nl, rap, textOf(await second.receive())], ["gw/c/#", true, true, "gw/s/a 1"]);
    second.send({ cmd: "publish", topic: "gw/c/a", payload: "new", qos: 2, messageId: 9, dup: true });
    await second.next("pubrec");
    assert.deepEqual(await door.drain(), ["c/a old", "c/a new"]);
    assert.equal(site.leader!.log.count(/the remote has lost its session/), 1);
  },
);

siteTest("a refused subscription is reported and repeated, and a removed one is ended", both, async (site) => {
  const remote = await ScriptedRemote.listen(site);
  const wire = await remote.accept();
  answerPings(site, wire);
  for (const granted of [0x87, 2]) {
    wire.send({ cmd: "suback", messageId: (await wire.next("subscribe")).messageId, granted: [granted] });
    assert.deepEqual((await findings(site)).map(({ code }) => code), granted === 2 ? [] : ["bridge_blocked"]);
  }
  await site.leader!.reload(out);
  assert.deepEqual((await (await remote.accept()).next("unsubscribe")).unsubscriptions, ["gw/c/#"]);
});

const old = { mqtt: bridgeTo(`${BOTH}, protocol: "3.1.1"`), config: "max_payload: 2KB" };
siteTest(
  "an incoming packet above max_payload stops only its direction, and is reported while it comes",
  old,
  async (site) => {
    const remote = await ScriptedRemote.listen(site);
    const wire = await remote.accept({}, 4);
    for (const [messageId, size] of [1, 100_000, 1].entries()) {
      wire.send({ cmd: "publish", topic: "gw/c/a", payload: "x".repeat(size), qos: 1, messageId: messageId + 1 });
    }
    await publishAll(site, "s/a 1");
    assert.equal(textOf(await wire.receive()), "gw/s/a 1");
    await wire.ended;
    assert.deepEqual(wire.inbox.filter(({ cmd }) => cmd === "puback").map(({ messageId }) => messageId), [1]);
    answerPings(site, await remote.accept({}, 4));
    assert.match((await findings(site))[0]!.cause, /raise max_payload/);
    await site.sleep(65_000);
    assert.deepEqual(await findings(site), []);
  },
);

siteTest("no bytes of a remote stop the broker", both, async (site) => {
  const { random } = site;
  const remote = await ScriptedRemote.listen(site);
  const device = await site.connect("device");
  for (let i = 0; i < 40; i++) {
    const wire = await remote.accept();
    assert.equal(await device.publish("s/a", "1"), 0);
    const body = Array.from({ length: random.below(12) }, () => random.pick([0, 0, 1, 3, 0x26, random.below(256)]));
    wire.sendBytes(Uint8Array.from([(i % 16) << 4 | random.pick([0, 2, 4]), body.length, ...body]));
    await site.sleep(10);
    wire.drop();
  }
  assert.equal(site.leader!.log.count(/recovering account/), 0);
  assert.equal(await site.leader!.metric("nss_bridge_backlog_messages"), 40);
});

siteTest("a leader that is deposed while it dials sends nothing", { ...out, nodes: 3 }, async (site) => {
  await publishAll(site, "s/a 1");
  const remote = await ScriptedRemote.listen(site);
  const wire = new MqttWire((await remote.listener.accept())!);
  await wire.next("connect");
  site.isolate(site.leader!);
  wire.send({ cmd: "connack", sessionPresent: true, reasonCode: 0 });
  await wire.ended;
  assert.deepEqual(wire.inbox, []);
  assert.equal(textOf(await (await remote.accept()).receive()), "gw/s/a 1");
});

const small = { mqtt: bridgeTo(`${OUT}, max_bytes: 1KB, discard: old`) };
siteTest("a dropped message that the remote may hold is released, also after a restart", small, async (site) => {
  await publishAll(site, "s/a 0");
  const remote = await ScriptedRemote.listen(site);
  const { messageId } = await (await remote.accept()).next("publish");
  remote.listener.close();
  await site.nodes[0]!.restart();
  await publishAll(site, ...Array.from({ length: 50 }, (_, i) => `s/a ${i + 1}`));
  const wire = await (await ScriptedRemote.listen(site)).accept({ sessionPresent: true });
  assert.equal((await wire.next("pubrel")).messageId, messageId);
  assert.notEqual(textOf(await wire.next("publish")), "gw/s/a 0");
});
