/** Requests that fill the memory budget of a server in virtual time. */
import assert from "node:assert/strict";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { NatsWire } from "../../support/nats/nats_wire.ts";

export const MB = 2 ** 20;
/** The smallest budget, which has 12.8 MB. */
export const SMALL = { memory: 64 * MB, config: "max_control_line: 64KB" };
export const LARGE = { ...SMALL, memory: 1024 * MB };
export const BUCKET = { max_msgs_per_subject: 1, allow_rollup_hdrs: true, allow_direct: true };

export interface Ack {
  readonly seq: number;
  readonly duplicate?: boolean;
  readonly error?: { readonly err_code: number; readonly description: string };
}

/** A long name, so that a few hundred keys fill the budget. */
export function keyOf(i: number, stream = "K"): string {
  return `${stream}.${i}.${"k".repeat(30_000)}`;
}

export function headers(...lines: string[]): string {
  return `NATS/1.0\r\n${lines.map((line) => `${line}\r\n`).join("")}\r\n`;
}

export async function client(node: SiteNode): Promise<NatsWire> {
  const nats = await node.nats();
  await nats.subscribe(`ack.${nats.connection.local.port}`);
  return nats;
}

export async function put(nats: NatsWire, subject: string, headers = "", payload = "1"): Promise<Ack> {
  const reply = `ack.${nats.connection.local.port}`;
  await nats.publish(subject, payload, { reply, headers });
  return JSON.parse((await nats.next(reply)).payload);
}

export async function create(nats: NatsWire, name: string, config: object = {}): Promise<Ack["error"]> {
  return (await nats.api(`STREAM.CREATE.${name}`, { name, subjects: [`${name}.>`], ...config })).error;
}

export async function addConsumer(nats: NatsWire, stream: string, name: string, more = {}): Promise<Ack["error"]> {
  const config = { durable_name: name, ack_policy: "explicit", ...more };
  return (await nats.api(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config })).error;
}

/** Returns how many attempts succeed before one is refused for memory. */
export async function untilRefused(
  attempt: (i: number) => Promise<Ack["error"]>,
  text = /the server/,
): Promise<number> {
  for (let i = 0; i < 2_000; i++) {
    const error = await attempt(i);
    if (error === undefined) continue;
    assert.equal(error.err_code, 10023, error.description);
    assert.match(error.description, /^insufficient memory: .*purge or delete streams/);
    assert.match(error.description, text);
    return i;
  }
  assert.fail("nothing is refused");
}

export function fillKeys(nats: NatsWire, text?: RegExp): Promise<number> {
  return untilRefused(async (i) => (await put(nats, keyOf(i))).error, text);
}

export async function used(node: SiteNode, item: string): Promise<number> {
  await node.site.sleep(1_100);
  return await node.metric(`nss_memory_used_bytes{item="${item}"`);
}
