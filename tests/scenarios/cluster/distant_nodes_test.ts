/** Clusters on slow lines, and STAN clients while a cluster has no leader. */
import assert from "node:assert/strict";
import { ConnectRequest, Ping } from "../../../src/protocol/messages/client_messages.ts";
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
