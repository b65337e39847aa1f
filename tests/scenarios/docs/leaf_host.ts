/** Follows docs/leaf-nodes.md, and then puts the shop through the outages and the losses that the page describes. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { HttpProxy } from "../../support/processes/http_proxy.ts";
import { blocksOf } from "./page.ts";
import { assertCannotManage, assertDenied } from "./permissions.ts";
import type { Reader, ReaderOptions } from "./reader.ts";

const PAGE = "docs/leaf-nodes.md";
/** The number of orders that the till publishes in each phase of the outage, at least. */
const PHASE = 40;

export function leafHostWalkthrough() {
  let proxy: HttpProxy;
  const setUp: ReaderOptions["setUp"] = async (reader) => {
    proxy = new HttpProxy("shop:the proxy's secret", reader.port(3128, "host3"));
    reader.fixture.finally(() => proxy[Symbol.asyncDispose]());
    await reader.type(blocksOf("docs/production.md").find(({ section }) => section === "Certificates")!.text);
    reader.copyToHosts("ca.pem", "cert.pem", "key.pem");
  };
  let orders: string[] = [];
  const outages = async (reader: Reader) => {
    await assertForwarded(reader, ["one book"]);
    assert.deepEqual(new Set(proxy.targets), new Set([`127.0.0.1:${reader.port(8443, "host1")}`]));
    await assertPermissions(reader);
    orders = ["one book", ...await publishThroughOutage(reader, proxy)];
    await assertForwarded(reader, orders);

    await reader.stop(({ store }) => store.startsWith("host1/"));
    await using till = await connectTill(reader);
    await jetstream(till).publish("orders.new", "while the hub is down");
    await start(reader, "The hub");
    orders.push("while the hub is down");
    await assertForwarded(reader, orders);
  };
  const order = async (reader: Reader, text: string) => {
    await using till = await connectTill(reader);
    await jetstream(till).publish("orders.new", text);
    orders.push(text);
  };
  const loseHub = async (reader: Reader) => {
    await outages(reader);
    await reader.type("nats-streaming-server backup hub.backup -c hub.conf", "host1");
    await reader.lose("host1/data/streaming");
    await order(reader, "while the hub is rebuilt");
  };
  const replaceEdge = async (reader: Reader) => {
    await assertForwarded(reader, orders);
    await reader.lose("host2/data/streaming");
    await start(reader, "The edge host");
    await order(reader, "from the new edge host");
    await assertForwarded(reader, orders);
  };
  const end = async (reader: Reader) => {
    await order(reader, "after the reset");
    await assertForwarded(reader, orders);
  };
  return {
    page: PAGE,
    sections: ["The hub", "The edge host", "The application", "Recovery"],
    hosts: ["host1", "host2"],
    setUp,
    begin: { Recovery: loseHub },
    before: { "nats-streaming-server source reset": replaceEdge },
    end,
  };
}

/** Cuts the line and kills the shop while the till publishes. Returns the orders, all of them acknowledged. */
async function publishThroughOutage(reader: Reader, proxy: HttpProxy): Promise<string[]> {
  const orders: string[] = [];
  /** Publishes up to `count` orders, beginning with the one that was not acknowledged. */
  const publish = async (till: NatsConnection, count: number) => {
    for (let i = 0; i < count; i++) {
      const order = `order ${orders.length + 1}`;
      await jetstream(till).publish("orders.new", order, { msgID: order, timeout: 60_000 });
      orders.push(order);
    }
  };
  const phase = () => {
    const wanted = orders.length + PHASE;
    return eventually(() => orders.length >= wanted || undefined, `${wanted} orders`);
  };
  await using hub = await connectHub(reader);
  const till = await connectTill(reader);
  const publishing = publish(till, Infinity).catch(() => {});
  await phase();

  // The line fails in one direction first, so the hub commits orders whose acks never reach the shop.
  proxy.refuses = true;
  proxy.silence("clients");
  await phase();
  proxy.silence("servers");
  await phase();
  await reader.fixture.servers.findLast(({ args }) => args.includes("edge.conf"))!.kill();
  await till.close();
  await publishing;

  await start(reader, "The edge host");
  await using again = await connectTill(reader);
  await publish(again, PHASE);
  assert.ok(await countOf(hub, "ORDERS") <= orders.length - PHASE, "the hub got orders while the line was cut");
  // The hub still has the dead connection when the shop redials.
  proxy.refuses = false;
  await publish(again, PHASE);
  return orders;
}

/** The hub has exactly these orders, in this order, and the shop's queue is empty. */
async function assertForwarded(reader: Reader, orders: readonly string[]): Promise<void> {
  await using hub = await connectHub(reader);
  await using edge = await connectEdge(reader);
  await eventually(async () => await countOf(edge, "OUTBOX") === 0 || undefined, "an empty OUTBOX");
  assert.equal(await countOf(hub, "ORDERS"), orders.length);
  const consumer = await jetstream(hub).consumers.get("ORDERS");
  const messages = await consumer.fetch({ max_messages: orders.length });
  assert.deepEqual(await Array.fromAsync(messages, (message) => message.string()), orders);
}

async function assertPermissions(reader: Reader): Promise<void> {
  await using till = await connectTill(reader);
  await using edge = await connectEdge(reader);
  await assertCannotManage(till);
  await assertDenied(till, "$JS.shop.API.STREAM.DELETE.OUTBOX");
  await assert.rejects(edge.request("$JS.hub.API.INFO", "", { timeout: 1_000 }), "the edge host manages the hub");
}

/** Runs the command with which a section starts its server. */
function start(reader: Reader, section: string): Promise<void> {
  const { text, host } = blocksOf(PAGE).find((block) => block.section === section && block.language === "sh")!;
  return reader.type(text, host);
}

async function countOf(connection: NatsConnection, stream: string): Promise<number> {
  const { streams } = await jetstreamManager(connection, { timeout: 60_000 });
  return (await streams.info(stream)).state.messages;
}

function connectHub(reader: Reader): Promise<NatsConnection> {
  const tls = { caFile: `${reader.fixture.folder}/ca.pem` };
  return reader.connect({ host: "host1", tls, user: "admin", pass: "the hub admin's secret" });
}

function connectEdge(reader: Reader): Promise<NatsConnection> {
  return reader.connect({ host: "host2", user: "admin", pass: "the edge admin's secret" });
}

function connectTill(reader: Reader): Promise<NatsConnection> {
  return reader.connect({ host: "host2", user: "till", pass: "the till's secret", reconnect: false });
}
