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
}

async function member(site: MqttSite, name: string, qos: 1 | 2): Promise<MqttWire> {
  const wire = await site.connect(name, PERSISTENT);
  await wire.subscribe(JOBS, qos);
  return wire;
}

const ALL = Array.from({ length: COUNT }, (_, i) => `jobs ${i}`);

for (const qos of [1, 2] as const) {
  siteTest(
    `a power loss while the messages with QoS ${qos} move loses none, nor the client's new session`,
    {},
    async (site) => {
      await queueJobs(site, qos);
      await (await member(site, "heir", qos)).disconnect();
      const node = site.leader!;
      // The CONNACK needs the first commit, and the moves begin after it.
      await site.connect("old", { ...PERSISTENT, clean: true });
      await node.restart();
      await site.sleep(2_000);
      assert.deepEqual(await (await site.connect("heir", PERSISTENT)).drain(), ALL);
      const old = await site.connect("old", PERSISTENT);
      assert.deepEqual([old.connack.sessionPresent, await old.drain()], [true, []]);
      await site.sleep(2_000);
      const { state } = await (await node.nats()).api("STREAM.INFO.$MQTT_broker", { subjects_filter: "*.*" });
      assert.equal(Object.keys(state.subjects).length, 3, "two sessions and a subscription");
    },
  );
}

siteTest("a client that ends its session waits for none of the moves", { nodes: 3 }, async (site) => {
  await queueJobs(site, 1);
  const heir = await member(site, "heir", 1);
  site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 50;
  await site.connect("old");
  assert.deepEqual(heir.inbox, []);
  await site.sleep(2_000);
  assert.deepEqual(await heir.drain(), ALL);
});

siteTest(
  "a shared subscription that begins after its last member has gone gets no earlier message",
  {},
  async (site) => {
    await queueJobs(site, 1);
    await (await site.connect("other")).subscribe("$share/others/else");
    const resume = site.stallDisks();
    const wire = site.connect("old");
    await site.sleep(100);
    const next = member(site, "next", 1);
    await site.sleep(100);
    resume();
    await wire;
    assert.deepEqual(await (await next).drain(), []);
  },
);
