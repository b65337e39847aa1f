/** A planned change of the leader is invisible to the other nodes' clients, and a crash repeats no packet. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { MqttReader, MqttWriter } from "../../support/mqtt/mqtt_traffic.ts";

const QOS = [0, 1, 2] as const;

type Change = (leader: SiteNode) => Promise<unknown>;

/** Runs `change` under traffic between the followers, in both directions, with every QoS on either side. */
async function underTraffic(site: MqttSite, change: Change, nodes = site.followers) {
  const leader = site.leader!;
  const readers: MqttReader[] = [], writers: MqttWriter[] = [];
  for (const node of nodes) {
    for (const qos of QOS) {
      readers.push(await MqttReader.subscribe(await node.connect(`reader ${node.name} ${qos}`), "t/#", qos));
      writers.push(new MqttWriter(await node.connect(`writer ${node.name} ${qos}`), `t/${node.name}/${qos}`, qos));
    }
  }
  let isOver = false;
  const changed = site.sleep(300).then(() => change(leader)).then(() => site.until(() => site.leader !== undefined))
    .then(() => site.sleep(300)).finally(() => isOver = true);
  for (; !isOver; await site.sleep(20)) for (const writer of writers) writer.publish();
  await changed;
  await site.sleep(3_000);
  for (const { violations, wire } of [...readers, ...writers]) {
    assert.deepEqual([violations, wire.isEnded], [[], false]);
  }
  for (const writer of writers) assert.equal(writer.unfinished, 0);
  return { readers, writers };
}

async function assertInvisible(site: MqttSite, change: Change, nodes?: SiteNode[]): Promise<void> {
  const { readers, writers } = await underTraffic(site, change, nodes);
  const late = await MqttReader.subscribe(await site.leader!.connect("late"), "t/#", 0);
  await site.sleep(3_000);
  for (const writer of writers) {
    for (const reader of readers) assert.deepEqual(reader.numbersOf(writer), writer.numbers, writer.prefix);
    assert.deepEqual(late.numbersOf(writer), writer.numbers, `retained ${writer.prefix}`);
  }
}

for (const delay of [1, 60]) {
  siteTest(`a stop of the leader loses and repeats nothing, at ${delay} ms between nodes`, { nodes: 3 }, (site) => {
    site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : delay;
    return assertInvisible(site, (leader) => leader.stop());
  });
}

siteTest("a step-down loses and repeats nothing", { nodes: 3 }, (site) =>
  assertInvisible(site, async (leader) => {
    await (await leader.nats()).api("STREAM.LEADER.STEPDOWN.$MQTT_broker");
    await site.until(() => site.leader !== leader);
  }, [...site.nodes]));

siteTest("after a transfer that fails, the nodes send what they have held", { nodes: 3 }, (site) => {
  const [dead, alive] = site.followers as [SiteNode, SiteNode];
  return assertInvisible(site, async (leader) => {
    const nats = await leader.nats();
    dead.kill();
    const { error } = await nats.api("STREAM.LEADER.STEPDOWN.$MQTT_broker", { placement: { preferred: dead.name } });
    assert.match(error.description, /did not take over/);
  }, [site.leader!, alive]);
});

siteTest("a crash of the leader repeats no packet, and QoS 2 stays exact", { nodes: 3 }, async (site) => {
  site.net.delay = (from, to) => from === "client" || to === "client" ? 0.1 : 5;
  const { readers, writers } = await underTraffic(site, async (leader) => leader.kill());
  for (const writer of writers.filter(({ qos }) => qos === 2)) {
    for (const reader of readers.filter(({ qos }) => qos === 2)) {
      assert.deepEqual(reader.numbersOf(writer), writer.numbers);
    }
  }
});

siteTest("a message that the old leader has only queued is not marked as a repetition", { nodes: 3 }, async (site) => {
  const [leader, [node]] = [site.leader!, site.followers as [SiteNode]];
  const reader = await node.connect("reader", { properties: { receiveMaximum: 1 } });
  await reader.subscribe("t");
  const writer = await node.connect("writer");
  for (const payload of ["a", "b"]) await writer.publish("t", payload);
  await leader.stop();
  await site.until(() => site.leader !== undefined);
  assert.deepEqual([(await reader.receive()).dup, (await reader.receive()).dup], [false, false]);
});

siteTest("a dead node delays a stop by at most its timeout", { nodes: 3 }, async (site) => {
  const [leader, [dead]] = [site.leader!, site.followers as [SiteNode]];
  await dead.connect("lost");
  dead.kill();
  const start = site.clock.now();
  await leader.stop();
  assert.ok(site.clock.now() - start < 3_500, `${site.clock.now() - start} ms`);
});
