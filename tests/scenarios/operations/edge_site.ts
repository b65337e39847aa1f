/** A hub that collects the work queue of an edge host, in virtual time. */
import assert from "node:assert/strict";
import type { Millis } from "../../../src/protocol/units.ts";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/server/admin/mod.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import type { MqttSite, SiteNode } from "../../support/mqtt/mqtt_site.ts";

export const HUB = `leafnodes { port: 7422, authorization { user: shop, password: right } }`;
export const ALL = { name: "ALL", sources: [{ name: "OUTBOX", external: { api: "$JS.shop.API" } }] };
export const MIRROR = { name: "ALL", mirror: ALL.sources[0] };
export const HOUR = 3_600_000_000_000n;

/** Returns a copy like `copy` whose origin has further settings. */
export function withOrigin(copy: object, settings: object): object {
  const origin = { ...ALL.sources[0], ...settings };
  return copy === ALL ? { ...ALL, sources: [origin] } : { ...MIRROR, mirror: origin };
}

export function edgeConfig(password = "right"): string {
  return `jetstream { store_dir: "/data", domain: shop }
    leafnodes { remotes: [{ url: "nats-leaf://shop:${password}@10.1.0.1:7422" }] }`;
}

// deno-lint-ignore no-explicit-any
export async function ask(node: SiteNode, subject: string, request: object | string = {}): Promise<any> {
  const nats = await node.nats();
  const reply = `_INBOX.${node.name}.${nats.connection.local.port}`;
  await nats.subscribe(reply);
  await nats.publish(subject, typeof request === "string" ? request : JSON.stringify(request), { reply });
  const { payload } = await nats.next(reply);
  await nats.connection.close();
  return JSON.parse(payload);
}

export const admin = (node: SiteNode, command: string, request = {}) =>
  ask(node, `_STAN.admin.${node.ownConfig === undefined ? "test-cluster" : node.name}.${command}`, request);

export async function startEdge(site: MqttSite, password?: string): Promise<SiteNode> {
  const edge = await site.startOther("shop", `${edgeConfig(password)}\nstreaming { id: shop }`);
  await createOutbox(edge);
  return edge;
}

export function createOutbox(edge: SiteNode): Promise<unknown> {
  return ask(edge, "$JS.API.STREAM.CREATE.OUTBOX", { name: "OUTBOX", subjects: ["orders.*"], retention: "workqueue" });
}

export async function order(edge: SiteNode, payloads: string): Promise<void> {
  for (const payload of payloads) await ask(edge, "orders.new", payload);
}

/** Returns the payloads of a stream, joined. */
export async function payloadsOf(node: SiteNode, stream: string): Promise<string> {
  let payloads = "";
  for (let seq = 1;;) {
    const { message } = await ask(node, `$JS.API.STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
    if (message === undefined) return payloads;
    payloads += atob(message.data ?? "");
    seq = message.seq + 1;
  }
}

/** Kills the server, and starts it with another disk after `outage`. */
export async function replaceDisk(node: SiteNode, files = new MemoryFiles(), outage: Millis = 1_000): Promise<void> {
  node.kill();
  node.files = files;
  await node.site.sleep(outage);
  node.start();
  await node.site.until(() => node.leads && node.server !== undefined);
}

export const RECONNECT = 40_000;

/** The hub has collected a, b and c. */
export async function collecting(site: MqttSite) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await order(edge, "abc");
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", ALL);
  await site.until(async () => await payloadsOf(edge, "OUTBOX") === "");
  return { hub, edge };
}

export async function recreateOutbox(edge: SiteNode, settings: object): Promise<void> {
  await ask(edge, "$JS.API.STREAM.DELETE.OUTBOX", "");
  await ask(edge, "$JS.API.STREAM.CREATE.OUTBOX", { name: "OUTBOX", subjects: ["orders.*"], ...settings });
}

/** Starts an edge host that lets the hub create consumers, but not look at the stream. */
export function startDenyingEdge(site: MqttSite): Promise<SiteNode> {
  const denying = edgeConfig().replace('" }]', '", deny_imports: ["$JS.shop.API.STREAM.>"] }]');
  return site.startOther("shop", `${denying}\nstreaming { id: shop }`);
}

/** Returns the payloads of the hub's copy and of the edge host's stream. */
export async function payloadsAt(hub: SiteNode, edge: SiteNode): Promise<string[]> {
  return [await payloadsOf(hub, "ALL"), await payloadsOf(edge, "OUTBOX")];
}

export async function causesAt(node: SiteNode): Promise<string[]> {
  return (await admin(node, "doctor.info")).findings.map(({ cause }: { cause: string }) => cause);
}

/** The hub's copy has connected to the edge host's empty work queue. */
export async function connected(site: MqttSite, copy: object) {
  const [hub, edge] = [site.nodes[0]!, await startEdge(site)];
  await ask(hub, "$JS.API.STREAM.CREATE.ALL", copy);
  await site.sleep(RECONNECT);
  return { hub, edge };
}

/** Deletes the consumer of the hub's copy, which makes that reconnect. */
export async function deleteConsumer(site: MqttSite, edge: SiteNode): Promise<void> {
  const { consumers } = await ask(edge, "$JS.API.CONSUMER.NAMES.OUTBOX", "");
  const name = consumers.find((each: string) => each.startsWith("JS_"));
  assert.equal((await ask(edge, `$JS.API.CONSUMER.DELETE.OUTBOX.${name}`, "")).success, true);
  await site.sleep(RECONNECT);
}
