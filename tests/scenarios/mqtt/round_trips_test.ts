/** Between distant nodes, a request waits for no round trip that it does not need, and for each that it does. */
import assert from "node:assert/strict";
import { SLICE_TIME } from "../../../src/ports/time_slices.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { Publications } from "../../../src/server/mqtt/publications.ts";
import { SessionLog } from "../../../src/server/mqtt/session_log.ts";
import { Accepted } from "../../../src/server/mqtt/accepted.ts";
import { replace } from "../../simulation/streams/planted_bugs.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const ROUND_TRIP: Millis = 300;
/** For everything but the line. */
const MARGIN: Millis = 60;

function distantTest(name: string, script: (site: MqttSite, leader: SiteNode) => Promise<void>): void {
  siteTest(name, { nodes: 3 }, async (site) => {
    site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : ROUND_TRIP / 2;
    await site.sleep(2_000);
    assert.ok(site.leader);
    await script(site, site.leader);
  });
}

/** Returns a client that acknowledges its own messages, each of which the broker then removes. */
async function echo(node: SiteNode, name: string): Promise<MqttWire> {
  const wire = await node.connect(name, PERSISTENT);
  await wire.subscribe(name);
  return wire;
}

async function timeOf(site: MqttSite, task: Promise<unknown>): Promise<Millis> {
  const began = site.clock.now();
  await task;
  return site.clock.now() - began;
}

for (const qos of [1, 2] as const) {
  distantTest(`an ack waits for its own commit and one other, beside traffic with QoS ${qos}`, async (site, leader) => {
    const [busy, wire] = [await echo(leader, "busy"), await echo(leader, "t")];
    busy.onPacket = ({ cmd, messageId }) => {
      if (cmd === "publish" || cmd === "pubrec") busy.send({ cmd: cmd === "publish" ? "puback" : "pubrel", messageId });
    };
    const times: Promise<Millis>[] = [];
    const acks: (() => void)[] = [];
    wire.onPacket = ({ cmd }) => cmd === "puback" && acks.shift()?.();
    for (let i = 0; i < 60; i++) {
      busy.send({ cmd: "publish", topic: "busy", payload: "x", qos, messageId: busy.newId() });
      wire.send({ cmd: "publish", topic: "t", payload: "x", qos: 1, messageId: wire.newId() });
      times.push(timeOf(site, new Promise<void>((resolve) => acks.push(resolve))));
      await site.sleep(70);
    }
    const all = await Promise.all(times);
    // Replies keep their order, so an ack also follows the removal that an earlier PUBREL needs.
    const longest = (qos === 1 ? 2 : 3) * ROUND_TRIP + MARGIN;
    assert.ok(Math.min(...all) >= ROUND_TRIP && Math.max(...all) <= longest, `${all.map(Math.round)}`);
  });
}

distantTest("a removal follows the appends before it, and its reply follows the removal", async (site, leader) => {
  const wire = await echo(leader, "t");
  await site.sleep(2_000);
  const replies: string[] = [];
  const began = site.clock.now();
  wire.onPacket = ({ cmd }) => replies.push(`${cmd} ${Math.floor((site.clock.now() - began) / ROUND_TRIP)}`);
  wire.send({ cmd: "publish", topic: "u", payload: "x", qos: 2, messageId: 1 });
  await site.sleep(ROUND_TRIP / 3);
  wire.send({ cmd: "publish", topic: "u", payload: "x", qos: 2, messageId: 2 });
  wire.send({ cmd: "pubrel", messageId: 1 });
  await site.sleep(ROUND_TRIP);
  wire.send({ cmd: "publish", topic: "u", payload: "x", qos: 1, retain: true, messageId: 3 });
  await site.sleep(5 * ROUND_TRIP);
  assert.deepEqual(replies, ["pubrec 1", "pubrec 3", "pubcomp 3", "puback 3"]);
});

distantTest("an acknowledged delivery is not repeated while its removal waits for a round", async (site, leader) => {
  const [wire, other] = [await echo(leader, "t"), await echo(leader, "other")];
  await wire.publish("t", "x");
  const { messageId } = await wire.next("publish");
  await site.sleep(2_000);
  // The broker takes the ack and the CONNECT into the second round, and the removal into the third.
  const published = other.publish("other", "x");
  await site.sleep(ROUND_TRIP / 3);
  wire.send({ cmd: "puback", messageId });
  await wire.connection.close();
  const next = await leader.connect("t", PERSISTENT);
  await published;
  assert.deepEqual(await next.drain(), []);
});

distantTest("a slow new leader commits all waiting requests in its second round trip", async (site, leader) => {
  const wires = await Promise.all(site.followers.map((node) => echo(node, node.name)));
  await site.sleep(2_000);
  leader.kill();
  const count = 40;
  const acks = wires.map(async (wire) => {
    for (let i = 0; i < count; i++) wire.send({ cmd: "publish", topic: "t", payload: "x", qos: 1, messageId: i + 1 });
    for (let i = 0; i < count; i++) assert.equal((await wire.next("puback")).reasonCode ?? 0, 0);
  });
  const undo = [
    // Reading the stream takes a round trip, and each publish a time slice.
    replace(Accepted.prototype, "recover", (original) =>
      async function (this: Accepted) {
        await site.sleep(ROUND_TRIP + MARGIN / 2);
        await original.call(this);
      }),
    replace(Publications.prototype, "publish", (original) =>
      function (this: Publications, publication) {
        site.leader?.clock.pace(1, site.leader.clock.now() + SLICE_TIME);
        return original.call(this, publication);
      }),
  ];
  try {
    await site.until(() => site.leader !== undefined);
    const time = await timeOf(site, Promise.all(acks));
    assert.ok(time <= 2.5 * ROUND_TRIP + MARGIN, `${time} ms`);
  } finally {
    for (const each of undo) each();
  }
});

distantTest(
  "a broker that follows another in one term reads the stream after its last commit",
  async (site, leader) => {
    const [wire, other] = [await echo(leader, "t"), await echo(leader, "other")];
    await site.sleep(2_000);
    const published = wire.publish("t", "x", 2);
    await site.sleep(ROUND_TRIP / 3);
    const undo = replace(SessionLog.prototype, "afterQuorum", () => () => {
      undo();
      throw new Error("a planted failure");
    });
    await other.subscribe("u").finally(undo);
    assert.equal(await published, 0);
    assert.deepEqual(await wire.drain(), ["t x"]);
    assert.equal(leader.log.count(/MQTT: recovering/), 1);
  },
);

distantTest("after an outage, a CONNECT with a will shares the new leader's first commit", async (site) => {
  const device = { ...PERSISTENT, will: { topic: "will", payload: "gone", qos: 1 } };
  await Promise.all(site.nodes.map((node) => node.connect(node.name, device)));
  for (const node of site.nodes) site.isolate(node);
  await site.sleep(25_000);
  const elected = Promise.withResolvers<Millis>();
  for (const { log } of site.nodes) {
    log.onLine = (line) => /became leader/.test(line) && elected.resolve(site.clock.now());
  }
  const times = Promise.all(site.nodes.map(async (node) => {
    const wire = await node.connect(node.name, device);
    const connack = site.clock.now() - await elected.promise;
    return { node, connack, ack: await timeOf(site, wire.publish("t", "x")) };
  }));
  site.cut.clear();
  for (const { node, connack, ack } of await times) {
    // A follower's CONNECT travels during the leader's first round trip. An ack waits for its commit and one other.
    const [connackTrips, ackTrips] = node === site.leader ? [2, 2] : [2.5, 3];
    assert.ok(connack <= connackTrips * ROUND_TRIP + MARGIN, `CONNACK on ${node.name} after ${connack} ms`);
    assert.ok(ack <= ackTrips * ROUND_TRIP + MARGIN, `ack on ${node.name} after ${ack} ms`);
  }
});
