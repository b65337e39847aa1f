/** The JetStream requests of the growth benchmark. They are the same for both servers. */
import { connect, createInbox, type Msg, type MsgHdrs, type NatsConnection } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";

/** A pipelined publisher waits for the ack of every message whose number is a multiple of this. */
const WINDOW = 1_000;
const VALUE = new Uint8Array(128);

export interface StreamState {
  readonly messages: number;
  readonly bytes: number;
  readonly last_seq: number;
  readonly consumer_count: number;
}

export interface PublishOptions {
  readonly payload?: Uint8Array;
  readonly headers?: (i: number) => MsgHdrs;
  readonly window?: number;
}

/** The server has replied with an error. */
export class Refused extends Error {}

export class Client {
  private constructor(readonly connection: NatsConnection, readonly replicas: number) {}

  static async connect(port: number, replicas: number): Promise<Client> {
    const options = { servers: `127.0.0.1:${port}`, ignoreClusterUpdates: true, noAsyncTraces: true };
    return new Client(await connect({ ...options, maxReconnectAttempts: -1, reconnectTimeWait: 50 }), replicas);
  }

  /** Throws if the server refuses the request. */
  async api<T = object>(operation: string, request: object = {}, timeout = TEST_TIMEOUT): Promise<T> {
    return checked(await this.connection.request(`$JS.API.${operation}`, JSON.stringify(request), { timeout }));
  }

  createStream(name: string, config: object = {}): Promise<object> {
    return this.api(`STREAM.CREATE.${name}`, { name, subjects: [`${name}.>`], num_replicas: this.replicas, ...config });
  }

  async updateStream(name: string, changes: object): Promise<object> {
    const { config } = await this.api<{ config: object }>(`STREAM.INFO.${name}`);
    return await this.api(`STREAM.UPDATE.${name}`, { ...config, ...changes });
  }

  /** Creates a stream with the settings of a KV bucket. */
  createBucket(name: string, config: object = {}): Promise<object> {
    const bucket = { max_msgs_per_subject: 1, discard: "new", allow_rollup_hdrs: true, allow_direct: true };
    return this.createStream(name, { ...bucket, ...config });
  }

  createConsumer(stream: string, name: string, config: object = {}): Promise<{ num_pending: number }> {
    const request = { stream_name: stream, config: { durable_name: name, ack_policy: "explicit", ...config } };
    return this.api(`CONSUMER.CREATE.${stream}.${name}`, request);
  }

  async state(stream: string, timeout = TEST_TIMEOUT): Promise<StreamState> {
    return (await this.api<{ state: StreamState }>(`STREAM.INFO.${stream}`, {}, timeout)).state;
  }

  /** Transfers the leadership of a stream, and waits until the next leader replies. */
  async stepDown(stream: string): Promise<void> {
    const leader = async () =>
      (await this.api<{ cluster?: { leader: string } }>(`STREAM.INFO.${stream}`, {}, 1_000)).cluster?.leader;
    const before = await leader();
    await this.api(`STREAM.LEADER.STEPDOWN.${stream}`);
    await eventually(async () => await leader().catch(() => before) !== before || undefined, "the next leader");
  }

  /** Publishes `count` messages, and returns when the last one is acknowledged. */
  async publish(count: number, subjectOf: (i: number) => string, options: PublishOptions = {}): Promise<void> {
    const { payload = VALUE, headers, window = WINDOW } = options;
    for (let i = 0; i < count; i++) {
      const more = headers === undefined ? {} : { headers: headers(i) };
      if ((i + 1) % window !== 0 && i + 1 < count) this.connection.publish(subjectOf(i), payload, more);
      else checked(await this.connection.request(subjectOf(i), payload, { ...more, timeout: TEST_TIMEOUT }));
    }
  }

  /** Starts an ephemeral push consumer, as a KV watcher does, and returns its name and its backlog. */
  async watch(stream: string, config: object, receive: () => void): Promise<{ name: string; num_pending: number }> {
    const inbox = createInbox();
    this.connection.subscribe(inbox, {
      callback: (_, message) => {
        if (message.headers?.code === 100) message.respond();
        else receive();
      },
    });
    const watcher = {
      deliver_subject: inbox,
      deliver_policy: "last_per_subject",
      ack_policy: "none",
      flow_control: true,
      idle_heartbeat: 60e9,
      mem_storage: true,
      num_replicas: 1,
    };
    return await this.api(`CONSUMER.CREATE.${stream}`, { stream_name: stream, config: { ...watcher, ...config } });
  }

  /** Reads the last message of each subject that matches, and fails unless there are `expected`. */
  async readLast(stream: string, filter: string, expected: number): Promise<void> {
    const all = Promise.withResolvers<void>();
    let count = 0;
    const receive = () => void (++count === expected && all.resolve());
    const { name } = await this.watch(stream, { filter_subject: filter, headers_only: true }, receive);
    await all.promise;
    await this.api(`CONSUMER.DELETE.${stream}.${name}`);
    if (count !== expected) throw new Error(`${filter} has ${count} subjects instead of ${expected}`);
  }

  /** Sends a batched direct get, and fails unless it returns `expected` messages, if that is given. */
  async getBatch(stream: string, request: object, expected?: number): Promise<void> {
    const inbox = createInbox();
    const replies = this.connection.subscribe(inbox);
    this.connection.publish(`$JS.API.DIRECT.GET.${stream}`, JSON.stringify(request), { reply: inbox });
    let [count, status] = [0, ""];
    for await (const { headers } of replies) {
      status = headers!.status;
      if (headers!.code !== 0) break;
      count++;
    }
    if (count === (expected ?? count)) return;
    throw new Error(`${JSON.stringify(request)} returned ${count} instead of ${expected}, and "${status}"`);
  }

  /** Pulls `count` messages in batches. */
  async pull(stream: string, consumer: string, count: number, receive: (message: Msg) => void): Promise<void> {
    const inbox = createInbox();
    const next = (batch: number) =>
      this.connection.publish(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, `{"batch":${batch}}`, {
        reply: inbox,
      });
    const messages = this.connection.subscribe(inbox, { max: count });
    next(Math.min(WINDOW, count));
    let received = 0;
    for await (const message of messages) {
      if (message.headers?.hasError) throw new Error(`the pull ended with ${message.headers.status}`);
      receive(message);
      if (++received % WINDOW === 0 && received < count) next(Math.min(WINDOW, count - received));
    }
    await this.connection.flush();
  }
}

function checked<T>(reply: Msg): T {
  const body = reply.json<T & { error?: { description: string } }>();
  if (body.error !== undefined) throw new Refused(body.error.description);
  return body;
}

/** Runs `work` for each number below `count`, with up to `width` in flight. */
export async function repeat(count: number, work: (i: number) => Promise<unknown>, width = 1): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: width }, async () => {
    while (next < count) await work(next++);
  }));
}
