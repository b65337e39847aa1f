/** The shared messages of an ended session move to other members, and no other client waits for that. */
import assert from "node:assert/strict";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const JOBS = "$share/workers/jobs", COUNT = 60;

/** Queues all jobs for the absent session `old`. */
async function queueJobs(site: MqttSite, qos: 1 | 2): Promise<void> {
  const old = await site.connect("old", PERSISTENT);
  await old.subscribe(JOBS, qos);
  await old.disconnect();
  const producer = await site.connect("producer");
  for (let i = 0; i < COUNT; i++) await producer.publish("jobs", `${i}`, qos);
  await producer.disconnect();
}

async function member(site: MqttSite, name: string, qos: 1 | 2): Promise<MqttWire> {
  const wire = await site.connect(name, PERSISTENT);
  await wire.subscribe(JOBS, qos);
  return wire;
}

const ALL = Array.from({ length: COUNT }, (_, i) => `jobs ${i}`);

function slowDown(site: MqttSite): void {
  site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 50;
}

for (const qos of [1, 2] as const) {
  const name = `the next leader moves the messages with QoS ${qos}, and keeps the client's new session`;
  siteTest(name, { nodes: 3 }, async (site) => {
    await queueJobs(site, qos);
    await (await member(site, "successor", qos)).disconnect();
    slowDown(site);
    const old = site.leader!;
    await old.connect("old", { ...PERSISTENT, clean: true });
    // The moves begin with the CONNACK, and reach no other node.
    site.isolate(old);
    old.kill();
    await site.until(() => site.leader !== undefined);
    await site.sleep(2_000);
    const node = site.leader!;
    assert.deepEqual(await (await node.connect("successor", PERSISTENT)).drain(), ALL);
    const renewed = await node.connect("old", PERSISTENT);
    assert.deepEqual([renewed.connack.sessionPresent, await renewed.drain()], [true, []]);
    await site.sleep(2_000);
    const { state } = await (await node.nats()).api("STREAM.INFO.$MQTT_broker", { subjects_filter: "*.*" });
    assert.equal(Object.keys(state.subjects).length, 3, "two sessions and a subscription");
  });
}

siteTest("a client that ends its session waits for none of the moves", { nodes: 3 }, async (site) => {
  await queueJobs(site, 1);
  const successor = await member(site, "successor", 1);
  slowDown(site);
  await site.leader!.connect("old");
  assert.deepEqual(successor.inbox, []);
  await site.sleep(2_000);
  assert.deepEqual(await successor.drain(), ALL);
});

siteTest(
  "a shared subscription that begins after the end of a session gets none of its messages",
  { nodes: 3 },
  async (site) => {
    await queueJobs(site, 1);
    await (await site.connect("other")).subscribe("$share/others/else");
    const next = await site.leader!.connect("next");
    slowDown(site);
    const ended = site.leader!.connect("old");
    await site.sleep(10);
    await Promise.all([next.subscribe(JOBS), ended]);
    await site.sleep(2_000);
    assert.deepEqual(await next.drain(), []);
  },
);
