/** Streams with everything that a backup must keep, and a description of them as a client sees it. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { connect, createInbox, headers, type Msg, type NatsConnection } from "@nats-io/transport-node";

// deno-lint-ignore no-explicit-any
type Json = any;

export class ApiClient {
  private constructor(readonly connection: NatsConnection) {}

  static async use<T>(url: string, work: (client: ApiClient) => Promise<T>): Promise<T> {
    const connection = await connect({ servers: url });
    try {
      return await work(new ApiClient(connection));
    } finally {
      await connection.close();
    }
  }

  async request(subject: string, body: string | Uint8Array, lines: Record<string, string> = {}): Promise<Json> {
    const given = headers();
    for (const [name, value] of Object.entries(lines)) given.set(name, value);
    const options = { timeout: 30_000, ...Object.keys(lines).length > 0 && { headers: given } };
    return (await this.connection.request(subject, body, options)).json();
  }

  /** Fails on an error reply. */
  async api(operation: string, body?: object): Promise<Json> {
    const reply = await this.request(`$JS.API.${operation}`, body === undefined ? "" : JSON.stringify(body));
    assert.equal(reply.error, undefined, `${operation}: ${JSON.stringify(reply.error)}`);
    return reply;
  }

  create(name: string, config: object): Promise<Json> {
    return this.api(`STREAM.CREATE.${name}`, { name, ...config });
  }

  consumer(stream: string, name: string, config: object = {}): Promise<Json> {
    const request = { stream_name: stream, config: { durable_name: name, ack_policy: "explicit", ...config } };
    return this.api(`CONSUMER.DURABLE.CREATE.${stream}.${name}`, request);
  }

  /** A delivery has the stream's subject, so it needs an inbox of its own. */
  next(stream: string, consumer: string): Promise<Msg> {
    const options = { timeout: 10_000, noMux: true, reply: createInbox() };
    return this.connection.request(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, "1", options);
  }

  async ack(message: Msg, kind = "+ACK"): Promise<void> {
    await this.connection.request(message.reply!, kind, { timeout: 30_000 });
  }

  /** Publishes `count` messages, a few hundred at a time. */
  async publish(count: number, subjectOf: (i: number) => string, body = (i: number): string | Uint8Array => `m${i}`) {
    for (let from = 0; from < count; from += 200) {
      const length = Math.min(200, count - from);
      const replies = await Promise.all(
        Array.from({ length }, (_, i) => this.request(subjectOf(from + i), body(from + i))),
      );
      assert.deepEqual(replies.filter(({ error }) => error !== undefined), []);
    }
  }
}

const HOUR = 3_600_000_000_000;

/** Uses only what nats-server 2.9 has. The object has `objectBytes` in chunks of 128 KiB. */
export async function fillSamples(client: ApiClient, objectBytes: number): Promise<void> {
  await client.create("events", { subjects: ["events.*"] });
  await client.publish(60, (i) => `events.${i % 3}`);
  await client.request("events.1", "", { "Nats-Msg-Id": "once", "Trace": "ü" });
  await client.publish(3, () => "events.1");
  await client.api("STREAM.PURGE.events", { seq: 6 });
  await client.api("STREAM.PURGE.events", { filter: "events.2" });
  for (const seq of [10, 64]) await client.api("STREAM.MSG.DELETE.events", { seq, no_erase: seq === 10 });
  await client.consumer("events", "reader", { ack_wait: HOUR, filter_subject: "events.0" });
  await client.consumer("events", "late", { deliver_policy: "new" });
  await client.consumer("events", `long_${"n".repeat(120)}`);
  for (let i = 0; i < 4; i++) await client.ack(await client.next("events", "reader"));

  await client.create("single", { subjects: ["single"] });
  await client.publish(9, () => "single");
  await client.api("STREAM.MSG.DELETE.single", { seq: 4, no_erase: true });

  await client.create("purged", { subjects: ["purged"] });
  await client.publish(7, () => "purged");
  await client.api("STREAM.PURGE.purged");
  await client.create("unused", { subjects: ["unused.>"] });

  await client.create("sealed", { subjects: ["sealed"] });
  await client.publish(2, () => "sealed");
  await client.api("STREAM.UPDATE.sealed", { name: "sealed", subjects: ["sealed"], sealed: true });

  await client.create("jobs", { subjects: ["jobs.>"], retention: "workqueue" });
  await client.publish(10, () => "jobs.a");
  await client.consumer("jobs", "worker", { ack_wait: HOUR });
  const jobs: Msg[] = [];
  for (let i = 0; i < 6; i++) jobs.push(await client.next("jobs", "worker"));
  for (const i of [0, 1, 3]) await client.ack(jobs[i]!);
  await client.ack(jobs[2]!, "-NAK");
  await client.next("jobs", "worker");

  const bucket = { max_msgs_per_subject: 3, allow_rollup_hdrs: true, discard: "new", deny_delete: true };
  await client.create("KV_settings", { subjects: ["$KV.settings.>"], ...bucket });
  await client.publish(2, () => "$KV.settings.old");
  await client.publish(3_000, (i) => `$KV.settings.busy${i % 2}`);
  await client.publish(2, () => "$KV.settings.gone");
  await client.request("$KV.settings.gone", "", { "KV-Operation": "PURGE", "Nats-Rollup": "sub" });

  await client.create("OBJ_files", { subjects: ["$O.files.C.>", "$O.files.M.>"], allow_rollup_hdrs: true });
  const chunk = (i: number) => createHash("shake128", { outputLength: 128 * 1024 }).update(String(i)).digest();
  await client.publish(Math.ceil(objectBytes / (128 * 1024)), () => "$O.files.C.one", chunk);
  await client.request("$O.files.M.b25l", '{"name":"one"}', { "Nats-Rollup": "sub" });
}

/** Returns the streams with their messages and consumers, in a form that is the same on every server. */
export async function describeStreams(client: ApiClient): Promise<Record<string, Json>> {
  const described: Record<string, Json> = {};
  for (const name of ((await client.api("STREAM.NAMES")).streams ?? []).sort()) {
    const { config, state } = await client.api(`STREAM.INFO.${name}`);
    const messages: string[] = [];
    for (let seq = 1;;) {
      const query = JSON.stringify({ seq, next_by_subj: ">" });
      const { message } = await client.request(`$JS.API.STREAM.MSG.GET.${name}`, query);
      if (message === undefined) break;
      const content = createHash("md5").update(message.data ?? "").digest("hex");
      messages.push([message.seq, message.time, message.subject, message.hdrs ?? "", content].join(" "));
      seq = message.seq + 1;
    }
    const consumers = (await client.api(`CONSUMER.LIST.${name}`)).consumers.map((each: Json) => ({
      ...{ name: each.name, filter: each.config.filter_subject, ackWait: each.config.ack_wait },
      ...{ delivered: each.delivered.consumer_seq, undelivered: each.num_pending },
      ...{ pending: each.num_ack_pending, redelivered: each.num_redelivered },
      floor: each.num_ack_pending === 0 ? undefined : each.ack_floor.stream_seq,
    })).sort((a: Json, b: Json) => a.name < b.name ? -1 : 1);
    const { subjects, retention, sealed, max_msgs_per_subject: history } = config;
    const { messages: count, bytes, first_seq: first, last_seq: last } = state;
    described[name] = {
      subjects,
      retention,
      sealed,
      history,
      count,
      bytes,
      first: last && first,
      last,
      messages,
      consumers,
    };
  }
  return described;
}

/** Checks that the samples go on where they were. It changes them. */
export async function continueSamples(client: ApiClient): Promise<void> {
  assert.equal((await client.request("events.1", "", { "Nats-Msg-Id": "once" })).duplicate, true);
  assert.equal((await client.request("events.0", "new")).seq, 65);
  assert.equal((await client.next("events", "late")).string(), "new");
  assert.equal((await client.next("events", "reader")).string(), "m21");
  assert.equal((await client.request("purged", "")).seq, 8);
  assert.equal((await client.next("jobs", "worker")).string(), "m6");
  const expected = { "Nats-Expected-Last-Subject-Sequence": "2" };
  assert.equal((await client.request("$KV.settings.old", "", expected)).seq, 3_006);
}
