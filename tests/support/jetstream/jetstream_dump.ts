/** What a client sees of an account's streams and consumers, in a form that compares across servers. */
import { createHash } from "node:crypto";
import type { NatsConnection } from "@nats-io/transport-node";

// deno-lint-ignore no-explicit-any
type Reply = any;

export interface DumpedConsumer {
  readonly created: string;
  readonly config: Record<string, unknown>;
  readonly delivered: number;
  readonly num_ack_pending: number;
  readonly num_pending: number;
}

export interface DumpedStream {
  readonly created: string;
  readonly config: Record<string, unknown>;
  readonly state: { messages: number; bytes: number; first_seq: number; last_seq: number };
  /** Each is `<sequence> <time> <subject> <digest of headers and payload>`. */
  readonly messages: readonly string[];
  readonly consumers: Record<string, DumpedConsumer>;
}

export type Dump = Record<string, DumpedStream>;

const STREAM_SETTINGS = [
  ...["subjects", "retention", "max_msgs", "max_bytes", "max_age", "max_msgs_per_subject", "discard", "num_replicas"],
  ...["duplicate_window", "sealed", "deny_delete", "allow_rollup_hdrs", "allow_direct", "description"],
];
const CONSUMER_SETTINGS = ["durable_name", "deliver_policy", "ack_policy", "ack_wait", "max_deliver", "filter_subject"];

/** Returns the reply to a request of the JetStream API, which may be an error. */
export async function apiReply(nc: NatsConnection, operation: string, body: object = {}): Promise<Reply> {
  return (await nc.request(`$JS.API.${operation}`, JSON.stringify(body), { timeout: 20_000 })).json();
}

/** As {@link apiReply}, but throws an error. */
export async function api(nc: NatsConnection, operation: string, body: object = {}): Promise<Reply> {
  const reply = await apiReply(nc, operation, body);
  if (reply.error !== undefined) throw new Error(`${operation}: ${reply.error.description}`);
  return reply;
}

export async function dumpStreams(nc: NatsConnection): Promise<Dump> {
  const dump: Dump = {};
  for (const name of (await api(nc, "STREAM.NAMES")).streams ?? []) {
    const { created, config, state: { messages, bytes, first_seq, last_seq } } = await api(nc, `STREAM.INFO.${name}`);
    const consumers: Record<string, DumpedConsumer> = {};
    for (const info of (await api(nc, `CONSUMER.LIST.${name}`)).consumers ?? []) {
      // The temporary consumers of mirrors and sources come and go.
      if (info.config.durable_name === undefined && /^JS_(MIRROR|SRC)_/.test(info.name)) continue;
      const { created, delivered: { consumer_seq: delivered }, num_ack_pending, num_pending } = info;
      const config = pick(info.config, CONSUMER_SETTINGS);
      consumers[info.name] = { created, config, delivered, num_ack_pending, num_pending };
    }
    dump[name] = {
      created,
      config: pick(config, STREAM_SETTINGS),
      // 2.9 says 1 for a stream that was never used.
      state: { messages, bytes, first_seq: last_seq === 0 ? 0 : first_seq, last_seq },
      messages: await dumpMessages(nc, name, first_seq, messages),
      consumers,
    };
  }
  return dump;
}

async function dumpMessages(nc: NatsConnection, stream: string, first: number, count: number): Promise<string[]> {
  const lines: string[] = [];
  for (let next = first; lines.length < count;) {
    const { message } = await api(nc, `STREAM.MSG.GET.${stream}`, { seq: next, next_by_subj: ">" });
    lines.push(messageLine(message.seq, message.time, message.subject, message.hdrs ?? "", message.data ?? ""));
    next = message.seq + 1;
  }
  return lines;
}

/** `headers` and `payload` are in base64. */
export function messageLine(sequence: number, time: string, subject: string, headers: string, payload: string): string {
  const digest = createHash("sha256").update(`${headers} ${payload}`).digest("hex").slice(0, 8);
  return `${sequence} ${time} ${subject} ${digest}`;
}

/** Pulls `count` messages without acknowledging them. Returns `<stream sequence>x<deliveries>` for each, ascending. */
export async function pullDeliveries(
  nc: NatsConnection,
  stream: string,
  name: string,
  count: number,
): Promise<string[]> {
  if (count === 0) return [];
  const inbox = `_INBOX.${stream}.${name}`;
  const subscription = nc.subscribe(inbox);
  const deliveries = new Map<number, string>();
  // A message whose ack wait ends meanwhile arrives again, before new ones. On a slow machine that can happen often.
  const request = JSON.stringify({ batch: 1_000 * count, expires: 60e9 });
  nc.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${name}`, request, { reply: inbox });
  for await (const { reply = "" } of subscription) {
    if (reply === "") break;
    const tokens = reply.split(".");
    const [times, sequence] = tokens.slice(tokens.length > 9 ? 6 : 4).map(Number);
    if (!deliveries.has(sequence!)) deliveries.set(sequence!, `${sequence}x${times}`);
    if (deliveries.size === count) break;
  }
  return [...deliveries].sort(([a], [b]) => a - b).map(([, text]) => text);
}

/** Returns what each consumer of `dump` delivers next, by `<stream>/<consumer>`. */
export async function dumpDeliveries(nc: NatsConnection, dump: Dump): Promise<Record<string, string[]>> {
  const pulls = Object.entries(dump).flatMap(([stream, { consumers }]) =>
    Object.entries(consumers).map(async ([name, { num_pending, num_ack_pending }]) =>
      [`${stream}/${name}`, await pullDeliveries(nc, stream, name, num_pending + num_ack_pending)] as const
    )
  );
  return Object.fromEntries(await Promise.all(pulls));
}

function pick(config: Record<string, unknown>, keys: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(config).filter(([key, value]) => keys.includes(key) && Boolean(value) && String(value) !== ""),
  );
}
