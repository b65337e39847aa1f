/** Channels and streams of this server, used by clients of a real nats-server that it is a leaf node of. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { JetStreamServer, jetStreamServers } from "../../support/processes/jetstream_server.ts";
import { freePort } from "../../support/ports.ts";
import { scenario } from "../../support/scenario.ts";
import { startShopCluster } from "../../support/processes/shop_cluster.ts";

for (const [version, path] of Object.entries(jetStreamServers)) {
  scenario(
    `old and new clients of a nats-server (${version}) use a shop's channels, and its own streams`,
    async (fixture) => {
      const leafPort = freePort();
      const hub = await JetStreamServer.start(fixture, path, `leafnodes { listen: "127.0.0.1:${leafPort}" }`);
      const config = `leafnodes { remotes: [{ url: "nats-leaf://127.0.0.1:${leafPort}" }] }
      jetstream { domain: shop }\nstreaming { id: shop }`;
      Deno.writeTextFileSync(`${fixture.folder}/shop.conf`, config);
      await fixture.server(["-c", "shop.conf"]);
      const connection = await connect({ servers: hub.url });
      fixture.finally(() => connection.close());
      const domain = { domain: "shop" };
      const manager = await eventually(() => jetstreamManager(connection, domain).catch(() => undefined), "the shop");
      await manager.streams.add({ name: "orders" });
      const own = await jetstreamManager(connection);
      await own.streams.add({ name: "figures", subjects: ["figures"] });
      assert.equal((await jetstream(connection, domain).publish("orders", "one book")).domain, "shop");
      assert.equal((await jetstream(connection).publish("figures", "good")).domain, undefined);
      await manager.consumers.add("orders", { durable_name: "bills", ack_policy: AckPolicy.Explicit });
      const message = await (await jetstream(connection, domain).consumers.get("orders", "bills")).next();
      assert.equal(message!.string(), "one book");
      assert.ok(await message!.ackAck());
      const buyer = await fixture.client(hub.url, "buyer", { clusterId: "shop" });
      assert.deepEqual((await (await buyer.subscribe("orders", { start: "first" })).take(1)).map(({ text }) => text), [
        "one book",
      ]);
    },
  );

  scenario(
    `a client of a nats-server (${version}) uses the channels of three nodes, one of which is killed`,
    async (fixture) => {
      const leafPort = freePort();
      const hub = await JetStreamServer.start(fixture, path, `leafnodes { listen: "127.0.0.1:${leafPort}" }`);
      const nodes = await startShopCluster(fixture, [`nats-leaf://127.0.0.1:${leafPort}`]);
      const connected = () => fixture.client(hub.url, "buyer", { clusterId: "shop" }).catch(() => undefined);
      const buyer = await eventually(connected, "the shop");
      await buyer.publishMany("orders", 10);
      await nodes[0]!.kill();
      await buyer.publishMany("orders", 10);
      assert.equal((await (await buyer.subscribe("orders", { start: "first" })).takeDistinct(20)).length, 20);
    },
  );

  scenario(
    `three nodes that are leaf nodes of a nats-server (${version}), and of no cluster, find each other there`,
    async (fixture) => {
      const leafPort = freePort();
      const hub = await JetStreamServer.start(fixture, path, `leafnodes { listen: "127.0.0.1:${leafPort}" }`);
      const names = ["a", "b", "c"];
      for (const name of names) {
        const peers = names.filter((other) => other !== name).join();
        const cluster = [
          "-clustered",
          "-cluster_node_id",
          name,
          "-cluster_peers",
          peers,
          "-store",
          "file",
          "-dir",
          name,
        ];
        const own = ["-a", "127.0.0.1", "-p", "-1", "-cid", "shop"];
        fixture.launch([...own, "-nats_server", `nats-leaf://127.0.0.1:${leafPort}`, ...cluster]);
      }
      const connected = () => fixture.client(hub.url, "buyer", { clusterId: "shop" }).catch(() => undefined);
      const buyer = await eventually(connected, "the shop");
      await buyer.publishMany("orders", 10);
      assert.equal((await (await buyer.subscribe("orders", { start: "first" })).takeDistinct(10)).length, 10);
    },
  );
}
