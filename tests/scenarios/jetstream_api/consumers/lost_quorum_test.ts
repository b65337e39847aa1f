/** A pull that waits while the cluster has no quorum is served or ended as soon as it has one again. */
import assert from "node:assert/strict";
import { type MqttSite, type SiteNode, siteTest } from "../../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../../support/nats/nats_wire.ts";

siteTest(
  "a waiting pull outlasts the loss of the quorum, whichever node leads afterwards",
  { nodes: 3 },
  async (site) => {
    const [worker, publisher] = [await site.followers[0]!.nats(), await site.followers[1]!.nats()];
    await worker.api("STREAM.CREATE.JOBS", { name: "JOBS", subjects: ["jobs"] });
    await worker.api("CONSUMER.CREATE.JOBS.w", {
      stream_name: "JOBS",
      config: { durable_name: "w", ack_policy: "none" },
    });
    await worker.subscribe("inbox");
    const pull = () => worker.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.w", '{"batch":10}', { reply: "inbox" });
    const loseQuorum = async () => {
      for (const node of site.nodes) site.isolate(node);
      await site.until(() => site.leader === undefined);
      site.cut.clear();
      await site.until(() => site.leader !== undefined);
      await site.sleep(3_000);
    };
    await pull();
    await site.sleep(100);
    // One of three nodes leads twice, and has no buffered copy of the pull the second time.
    for (let i = 0; i < 4; i++) await loseQuorum();
    await publisher.publish("jobs", "first");
    assert.equal((await worker.next()).subject, "jobs");
    await site.sleep(2_000);
    // The rest of a batch is unknown, so the client is told to pull again.
    await loseQuorum();
    assert.match((await worker.next()).headers, /^NATS\/1.0 408/);
  },
);

/** Returns a client of `node` that has a waiting pull. */
async function pulling(node: SiteNode, request: object): Promise<NatsWire> {
  const worker = await node.nats();
  await worker.api("STREAM.CREATE.JOBS", { name: "JOBS" });
  await worker.api("CONSUMER.CREATE.JOBS.w", {
    stream_name: "JOBS",
    config: { durable_name: "w", ack_policy: "none" },
  });
  await worker.subscribe("inbox");
  await worker.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.w", JSON.stringify(request), { reply: "inbox" });
  await node.site.sleep(100);
  return worker;
}

const statusesOf = ({ messages }: NatsWire) =>
  messages.map(({ headers }) => headers).filter((each) => / 408/.test(each));

async function outage(site: MqttSite, duration: number, nodes = site.nodes): Promise<void> {
  for (const node of nodes) site.isolate(node);
  await site.sleep(duration);
  site.cut.clear();
  await site.until(() => site.leader !== undefined);
  await site.sleep(2_000);
}

siteTest("a pull is ended when a node leads that has started after it", { nodes: 3 }, async (site) => {
  const [home, fresh] = site.followers as [SiteNode, SiteNode];
  const worker = await pulling(home, { batch: 10, max_bytes: 500 });
  await fresh.restart();
  await site.sleep(3_000);
  assert.deepEqual(worker.messages, []);
  await worker.api("STREAM.LEADER.STEPDOWN.JOBS", { placement: { preferred: fresh.name } });
  await site.until(() => fresh.leads);
  await site.sleep(2_000);
  assert.match(statusesOf(worker)[0] ?? "", /Messages: 10\r\n.*Bytes: 500\r/);
  worker.messages.length = 0;
  await site.sleep(5_000);
  assert.deepEqual(worker.messages, []);
});

siteTest("a pull with heartbeats that expires without a quorum is ended afterwards", { nodes: 3 }, async (site) => {
  const worker = await pulling(site.followers[0]!, { batch: 10, expires: 4e9, idle_heartbeat: 2e9 });
  await outage(site, 5_000);
  assert.equal(statusesOf(worker).length, 1);
});

siteTest("a pull is ended after its node was cut off for long", { nodes: 3 }, async (site) => {
  const home = site.followers[0]!;
  const worker = await pulling(home, { batch: 10 });
  await outage(site, 15_000, [home]);
  assert.equal(statusesOf(worker).length, 1);
});
