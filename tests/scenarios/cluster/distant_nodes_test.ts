/** Clusters on slow lines, and STAN clients while a cluster has no leader. */
import assert from "node:assert/strict";
import { ConnectRequest, Ping, PubAck, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import { type SiteNode, siteTest } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);

async function connectStan(node: SiteNode, connection: string): Promise<NatsWire> {
  const wire = await node.nats();
  await wire.subscribe(`${connection}.*`);
  const request = {
    clientId: "me",
    heartbeatInbox: `${connection}.heartbeat`,
    protocol: 1,
    connId: bytesOf(connection),
  };
  await wire.publish("_STAN.discover.test-cluster", ConnectRequest.encode(request), { reply: `${connection}.reply` });
  return wire;
}

siteTest(
  "a node without a leader replies to the pings of known STAN clients for two minutes",
  { nodes: 3 },
  async (site) => {
    const wire = await connectStan(site.followers[0]!, "one");
    await wire.next();
    const replies = async (connection = "one") => {
      await site.sleep(4_000);
      await wire.publish("_STAN.discover.test-cluster.pings", Ping.encode({ connId: bytesOf(connection) }), {
        reply: "one.pong",
      });
      await site.sleep(100);
      return wire.messages.splice(0).filter(({ subject, headers }) => subject === "one.pong" && headers === "").length;
    };
    assert.equal(await replies(), 1);
    for (const node of site.nodes) site.isolate(node);
    assert.deepEqual([await replies(), await replies("unknown")], [1, 0]);
    site.cut.clear();
    await replies();
    assert.equal(await replies(), 1);
    for (const node of site.nodes) site.isolate(node);
    await site.sleep(112_000);
    assert.deepEqual([await replies(), await replies("unknown"), await replies()], [1, 0, 0]);
  },
);

siteTest("a live STAN client behind a distant node keeps its client id", { nodes: 3 }, async (site) => {
  site.net.delay = () => 150;
  const first = await connectStan(site.followers[0]!, "one");
  await first.next();
  const second = connectStan(site.followers[0]!, "two");
  await first.publish((await first.next("one.heartbeat")).reply, "");
  assert.match((await (await second).next()).payload, /clientID already registered/);
});

siteTest("nodes on a slow line stop dialing each other", { nodes: 3 }, async (site) => {
  site.net.delay = () => 380;
  await site.followers[0]!.restart();
  await site.sleep(30_000);
  const port = site.net.port();
  await site.sleep(40_000);
  assert.equal(site.net.port(), port + 1);
});

siteTest("a returned quorum ends the STAN publishes that are too old for a replay", { nodes: 3 }, async (site) => {
  const [survivor, others] = [site.leader!, site.followers];
  const wire = await connectStan(survivor, "one");
  const [prefix] = /_STAN\.pub\.[\w-]+/.exec((await wire.next()).payload)!;
  const publish = (guid: string) => {
    const request = PubMsg.encode({ clientId: "me", connId: bytesOf("one"), guid, subject: "a", data: bytesOf("1") });
    return wire.publish(`${prefix}.a`, request, { reply: "one.ack" });
  };
  const acks = () => wire.messages.splice(0).map(({ payload }) => PubAck.decode(bytesOf(payload)));
  for (const node of others) node.kill();
  for (const [guid, pause] of [["in flight", 1_200], ["early", 5_000], ["middle", 9_000], ["young", 10]] as const) {
    await publish(guid);
    await site.sleep(pause);
  }
  assert.deepEqual(acks(), []);
  others[0]!.start();
  await site.until(() => survivor.leads);
  await site.sleep(2_000);
  assert.deepEqual(acks().map(({ guid, error }) => `${guid}: ${error}`).sort(), [
    "early: stan: publish ack timeout",
    "in flight: ",
    "middle: stan: publish ack timeout",
    "young: ",
  ]);
});

for (const request of ["STREAM.INFO.S", "STREAM.CREATE.T"]) {
  siteTest(`a leader that loses its quorum ends a waiting ${request}`, { nodes: 3 }, async (site) => {
    const nats = await site.leader!.nats();
    await nats.api("STREAM.CREATE.S", { name: "S" });
    for (const node of site.followers) node.kill();
    const began = site.clock.now();
    assert.equal((await nats.api(request, {})).error.err_code, 10008);
    assert.ok(site.clock.now() - began < 5_000);
  });
}
