/** A new subscription gets every retained message, however slowly its client reads. */
import assert from "node:assert/strict";
import type { Connection } from "../../../src/ports/network.ts";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";

const COUNT = 60;
const SMALL_BUFFERS = { config: "max_payload: 100KB, max_pending: 1MB", mqtt: "max_queued_messages: 10" };
const TOPICS = Array.from({ length: COUNT }, (_, i) => `r/${i}`);

async function retainAll(site: MqttSite): Promise<MqttWire> {
  const publisher = await site.leader!.connect("pub");
  for (const topic of TOPICS) await publisher.publish(topic, "x".repeat(50_000), 2, { retain: true });
  return publisher;
}

/** Connects a client whose link takes about 1 MB/s. */
async function connectSlowly(node: SiteNode): Promise<MqttWire> {
  const wire = await node.connect("slow");
  const { other } = wire.connection as Connection & { other: Connection };
  const write = other.write.bind(other);
  other.write = (bytes) => node.site.sleep(bytes.length / 1_000).then(() => write(bytes));
  return wire;
}

for (const [nodes, qos] of [[1, 0], [3, 0], [1, 1], [3, 2]] as const) {
  const name =
    `a slow subscriber with QoS ${qos} on ${nodes} node(s) gets each retained message, and new ones meanwhile`;
  siteTest(name, { nodes, ...SMALL_BUFFERS }, async (site) => {
    const publisher = await retainAll(site);
    const reader = await connectSlowly(site.followers[0] ?? site.leader!);
    await reader.subscribe("r/#", qos);
    await publisher.publish("r/new", "live", 2);
    const topics = [];
    while (topics.length <= COUNT) topics.push((await reader.receive()).topic);
    assert.deepEqual(topics.filter((topic) => topic !== "r/new"), TOPICS);
    assert.notEqual(topics.at(-1), "r/new");
    assert.deepEqual(await reader.drain(), []);
    assert.equal(site.nodes.reduce((sum, { log }) => sum + log.count(/misses|miss QoS/), 0), 0);
  });
}

for (const qos of [0, 2] as const) {
  siteTest(
    `retained messages with QoS ${qos} continue after a leader change`,
    { nodes: 3, ...SMALL_BUFFERS },
    async (site) => {
      await retainAll(site);
      const reader = await connectSlowly(site.followers[0]!);
      await reader.subscribe("r/#", qos);
      const topics: string[] = [];
      while (new Set(topics).size < COUNT) {
        if (topics.push((await reader.receive()).topic) === 20) site.leader!.kill(true);
      }
      assert.ok(topics.length <= (qos === 2 ? COUNT : COUNT + 10), `${topics.length} messages`);
    },
  );
}

siteTest("retained messages continue on the session's next connection, and then end", SMALL_BUFFERS, async (site) => {
  await retainAll(site);
  const first = await site.connect("sub", PERSISTENT);
  await first.subscribe("r/#");
  await site.nodes[0]!.restart();
  const second = await site.connect("sub", PERSISTENT);
  for (const topic of TOPICS) assert.equal((await second.receive()).topic, topic);
  await second.disconnect();
  assert.deepEqual(await (await site.connect("sub", PERSISTENT)).drain(), []);
});

for (const qos of [0, 1] as const) {
  for (const changesLeader of [false, true]) {
    const name = `no retained message with QoS ${qos} follows a newer one${
      changesLeader ? ", after a leader change" : ""
    }`;
    siteTest(name, { nodes: 3, ...SMALL_BUFFERS }, async (site) => {
      const publisher = await retainAll(site);
      const reader = await connectSlowly(site.followers[0]!);
      await reader.subscribe("r/#", qos);
      await publisher.publish(TOPICS.at(-2)!, "newer", 2);
      const sizes = new Map<string, number>();
      while (!sizes.has(TOPICS.at(-1)!)) {
        const { topic, payload } = await reader.receive();
        sizes.set(topic, payload.length);
        if (changesLeader && payload.length === "newer".length) site.leader!.kill(true);
      }
      assert.deepEqual(TOPICS.filter((topic) => sizes.get(topic) !== 50_000), [TOPICS.at(-2)]);
    });
  }
}
