/** The order of a topic across QoS levels, and the expiry of queued messages. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { PERSISTENT, textOf } from "../../support/mqtt/mqtt_wire.ts";

const NARROW = { ...PERSISTENT, properties: { ...PERSISTENT.properties, receiveMaximum: 1 } };
const lasting = (messageExpiryInterval: number) => ({ properties: { messageExpiryInterval } });

async function subscribed(site: MqttSite) {
  const device = await site.nodes[0]!.connect("device", NARROW);
  await device.subscribe("t/#", 2);
  return device;
}

async function restart(site: MqttSite): Promise<void> {
  for (const node of site.nodes) node.kill(true);
  await site.sleep(100);
  for (const node of site.nodes) node.start();
  await site.until(() => site.leader !== undefined);
}

for (const nodes of [1, 3] as const) {
  siteTest(
    `each topic arrives in the order of its publishes, whatever their QoS (${nodes})`,
    { nodes },
    async (site) => {
      const [device, publisher] = [await subscribed(site), await site.leader!.connect("publisher")];
      const publishes = fc.array(fc.tuple(fc.constantFrom("t/a", "t/b", "t/c"), fc.constantFrom(0, 1, 2)), {
        minLength: 12,
      });
      const byTopic = (texts: string[]) => Object.groupBy(texts, (text) => text.slice(0, 3));
      for (const round of fc.sample(publishes, { seed: 1, numRuns: 10 })) {
        for (const [i, [topic, qos]] of round.entries()) await publisher.publish(topic, `${i}`, qos);
        const received = [];
        for (const _ of round) received.push(textOf(await device.receive()));
        assert.deepEqual(byTopic(received), byTopic(round.map(([topic], i) => `${topic} ${i}`)));
      }
    },
  );
}

siteTest("QoS 0 waits only for its own topic, and only until that expires", {}, async (site) => {
  const [device, publisher] = [await subscribed(site), await site.leader!.connect("publisher")];
  await publisher.publish("t/a", "in flight", 1, lasting(1));
  await publisher.publish("t/a", "expires", 2, lasting(3));
  await publisher.publish("t/a", "expires too", 0, lasting(1));
  await publisher.publish("t/a", "waits", 0);
  await publisher.publish("t/b", "passes", 0);
  for (const text of ["t/a in flight", "t/b passes", "t/a waits"]) {
    assert.equal(textOf(await device.next("publish")), text);
  }
  await device.disconnect();
  assert.deepEqual(await (await site.leader!.connect("device", NARROW)).drain(), ["t/a in flight"]);
});

siteTest("a retained message with QoS 0 follows the recovered queue", {}, async (site) => {
  await (await subscribed(site)).disconnect();
  const publisher = await site.leader!.connect("publisher");
  for (const text of ["1", "2"]) await publisher.publish("t/a", text);
  await publisher.publish("t/a", "3", 0, { retain: true });
  await publisher.disconnect();
  await restart(site);
  const device = await site.leader!.connect("device", NARROW);
  await device.subscribe("t/#");
  assert.deepEqual(await device.drain(), ["t/a 1", "t/a 2", "t/a 3"]);
});

for (const restarts of [false, true]) {
  siteTest(`expired messages leave an absent device's queue${restarts ? " after a restart" : ""}`, {
    mqtt: "max_queued_messages: 4",
  }, async (site) => {
    await (await subscribed(site)).disconnect();
    const first = await site.leader!.connect("first");
    await first.publish("t/a", "kept");
    await first.publish("t/a", "stale", 1, lasting(5));
    await first.publish("t/a", "young", 1, lasting(60));
    await first.publish("t/a", "stale", 2, lasting(8));
    if (restarts) await restart(site);
    await site.sleep(15_000);
    const second = await site.leader!.connect("second");
    for (const text of ["1", "2", "missed"]) await second.publish("t/a", text);
    const device = await site.leader!.connect("device", PERSISTENT);
    assert.deepEqual(await device.drain(), ["t/a kept", "t/a young", "t/a 1", "t/a 2"]);
    assert.deepEqual(device.inbox, []);
  });
}
