/** Streaming and JetStream across a leaf connection between a head office and a shop. */
import assert from "node:assert/strict";
import { AckPolicy, jetstream, jetstreamManager, type StreamConfig } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { freePort, freePorts } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { startShopCluster } from "../../support/processes/shop_cluster.ts";

const CREATED = /Leafnode connection created for account/;

/** Starts the hub; the shop dials `leafPort`. */
async function startOffice(fixture: Scenario, port: number, leafPort: number) {
  const config = `leafnodes { listen: "127.0.0.1:${leafPort}" }\njetstream: enabled\nstreaming { id: office }`;
  Deno.writeTextFileSync(`${fixture.folder}/office.conf`, config);
  return await fixture.server(["-p", String(port), "-c", "office.conf"]);
}

async function startShop(fixture: Scenario, leafPort: number) {
  const config = `leafnodes { remotes: [{ url: "nats-leaf://127.0.0.1:${leafPort}" }], reconnect: 1 }
    jetstream { domain: shop }
    streaming { id: shop, store: file, dir: shop }`;
  Deno.writeTextFileSync(`${fixture.folder}/shop.conf`, config);
  const shop = await fixture.server(["-c", "shop.conf"]);
  await shop.server.line(CREATED);
  return shop;
}

/** Connects a STAN client to a server across the leaf connection, once its subscriptions have propagated. */
async function clientBeyond(fixture: Scenario, url: string, clusterId: string, clientId: string) {
  const connection = await connect({ servers: url });
  const isKnown = () => connection.request(`_STAN.discover.${clusterId}`).then(() => true, () => undefined);
  await eventually(isKnown, `${clusterId} from afar`);
  await connection.close();
  return await fixture.client(url, clientId, { clusterId });
}

scenario(
  "clients of the head office use the shop's channels and the reverse, and each side lives without the other",
  async (fixture) => {
    const [port, leafPort] = freePorts(2) as [number, number];
    const office = await startOffice(fixture, port, leafPort);
    const shop = await startShop(fixture, leafPort);
    const buyer = await clientBeyond(fixture, office.url, "shop", "buyer");
    const seller = await fixture.client(shop.url, "seller", { clusterId: "shop" });
    const orders = await seller.subscribe("orders", { durable: "orders", start: "first" });
    await buyer.publish("orders", "one book");
    assert.deepEqual((await orders.take(1)).map(({ text }) => text), ["one book"]);
    const manager = await clientBeyond(fixture, shop.url, "office", "manager");
    await manager.publish("figures", "good");
    const reader = await fixture.client(office.url, "reader", { clusterId: "office" });
    const figures = await reader.subscribe("figures", { start: "first" });
    assert.deepEqual((await figures.take(1)).map(({ text }) => text), ["good"]);

    await office.server.kill();
    await seller.publish("orders", "without the office");
    assert.deepEqual((await orders.take(1)).map(({ text }) => text), ["without the office"]);
    const again = await startOffice(fixture, port, leafPort);
    const late = await clientBeyond(fixture, again.url, "shop", "late");
    const all = await late.subscribe("orders", { start: "first" });
    assert.deepEqual((await all.take(2)).map(({ text }) => text), ["one book", "without the office"]);
  },
);

scenario("JetStream clients of the head office reach the shop's JetStream by its domain", async (fixture) => {
  const leafPort = freePort();
  const office = await startOffice(fixture, freePort(), leafPort);
  await startShop(fixture, leafPort);
  const connection = await connect({ servers: office.url });
  fixture.finally(() => connection.close());
  const domain = { domain: "shop" };
  const manager = await eventually(() => jetstreamManager(connection, domain).catch(() => undefined), "the shop");
  await manager.streams.add({ name: "orders" });
  assert.equal((await jetstream(connection, domain).publish("orders", "one book")).domain, "shop");
  await manager.consumers.add("orders", { durable_name: "bills", ack_policy: AckPolicy.Explicit });
  const message = await (await jetstream(connection, domain).consumers.get("orders", "bills")).next();
  assert.equal(message!.string(), "one book");
  assert.ok(await message!.ackAck());
  const prices = await new Kvm(jetstream(connection, domain)).create("prices");
  await prices.put("book", "10");
  assert.equal((await prices.get("book"))!.string(), "10");
  const own = await jetstreamManager(connection);
  assert.deepEqual(await own.streams.names().next(), []);
  // Streams of the same name on the two sides are distinct.
  await own.streams.add({ name: "orders" });
  await own.consumers.add("orders", { durable_name: "bills", ack_policy: AckPolicy.Explicit });
  for (const js of [jetstream(connection), jetstream(connection, domain)]) await js.publish("orders", "another");
  const [ours, theirs] = await Promise.all([
    jetstream(connection).consumers.get("orders", "bills"),
    jetstream(connection, domain).consumers.get("orders", "bills"),
  ]);
  const [kept, done] = [await theirs.next(), await ours.next()];
  assert.ok(await done!.ackAck());
  const states = await Promise.all([ours.info(), theirs.info()]);
  assert.deepEqual(states.map(({ num_ack_pending: pending }) => pending), [0, 1]);
  assert.ok(await kept!.ackAck());
});

scenario(
  "three nodes are leaf nodes of one hub: a client there goes on when one of them is killed",
  async (fixture) => {
    const leafPort = freePort();
    const office = await startOffice(fixture, freePort(), leafPort);
    const nodes = await startShopCluster(fixture, [`nats-leaf://127.0.0.1:${leafPort}`]);
    const buyer = await clientBeyond(fixture, office.url, "shop", "buyer");
    await buyer.publishMany("orders", 10);
    // Until the hub notices the kill, it may forward a publish to that node.
    const from = office.server.lines.length;
    await nodes[0]!.kill();
    await office.server.line(/Leafnode connection closed/, { from });
    await buyer.publishMany("orders", 10);
    const heard = await (await buyer.subscribe("orders", { start: "first" })).takeDistinct(20);
    assert.deepEqual(heard.map(({ sequence }) => sequence), Array.from({ length: 20 }, (_, i) => i + 1));
  },
);

/** Starts the nodes of one JetStream domain from nats-server configurations, and returns the first one's URL. */
function startDomain(fixture: Scenario, name: string, leafnodes: string): string {
  const [port, ...routes] = freePorts(4);
  const all = routes.map((each) => `"nats://127.0.0.1:${each}"`).join(", ");
  routes.forEach((route, i) => {
    const file = `${name}${i}.conf`;
    Deno.writeTextFileSync(
      `${fixture.folder}/${file}`,
      `server_name: ${name}${i}
listen: "127.0.0.1:${i === 0 ? port : -1}"
jetstream { store_dir: "${name}${i}", domain: ${name} }
cluster { name: ${name}, listen: "127.0.0.1:${route}", routes: [${all}] }
leafnodes { ${i === 0 || leafnodes.startsWith("remotes") ? leafnodes : ""} }
`,
    );
    fixture.launch(["-c", file]);
  });
  return `nats://127.0.0.1:${port}`;
}

scenario("two clusters with domains stay separate, and one mirrors the other's stream", async (fixture) => {
  const leafPort = freePort();
  const office = startDomain(fixture, "office", `listen: "127.0.0.1:${leafPort}"`);
  const shop = startDomain(fixture, "shop", `remotes: [{ url: "nats-leaf://127.0.0.1:${leafPort}" }]`);
  const [atOffice, atShop] = await Promise.all(
    [office, shop].map((url) =>
      connect({ servers: url, waitOnFirstConnect: true, maxReconnectAttempts: -1, reconnectTimeWait: 100 })
    ),
  );
  fixture.finally(() => Promise.all([atOffice!.close(), atShop!.close()]));
  /** Only three nodes can have three replicas. */
  const add = async (connection: NatsConnection, config: Partial<StreamConfig>) => {
    const { streams } = await jetstreamManager(connection, { checkAPI: false });
    const added = () => streams.add({ name: "prices", num_replicas: 3, ...config }).catch(() => undefined);
    const { cluster } = await eventually(added, "three nodes");
    return [cluster!.leader, ...cluster!.replicas!.map(({ name }) => name)].sort();
  };
  assert.deepEqual(await add(atOffice!, { subjects: ["prices.*"] }), ["office0", "office1", "office2"]);
  for (const item of ["tea", "milk"]) await jetstream(atOffice!).publish(`prices.${item}`, "2.50");
  const mirror = { name: "prices", domain: "office" };
  assert.deepEqual(await add(atShop!, { mirror }), ["shop0", "shop1", "shop2"]);
  const { streams } = await jetstreamManager(atShop!);
  const isWhole = async () => (await streams.info("prices")).state.messages === 2 || undefined;
  await eventually(isWhole, "both prices at the shop");
});

scenario("a shop with the cluster id of its head office warns that messages go to both", async (fixture) => {
  const leafPort = freePort();
  await startOffice(fixture, freePort(), leafPort);
  const remote = `leafnodes { remotes: [{ url: "nats-leaf://127.0.0.1:${leafPort}" }] }`;
  Deno.writeTextFileSync(`${fixture.folder}/twin.conf`, `${remote}\nstreaming { id: office }`);
  const { server } = await fixture.server(["-c", "twin.conf"]);
  await server.line(
    /\[WRN\] STREAM: Another streaming server with cluster ID "office" is reached by a leaf connection/,
  );
});
