/** One durable consumer of a server in virtual time, driven with raw requests. */
import assert from "node:assert/strict";
import type { Json, Reply, VirtualJetStream } from "./virtual_jetstream.ts";

export const SECOND = 1_000_000_000;
export const HOUR = 3_600 * SECOND;

export interface Delivery extends Reply {
  readonly deliveries: number;
  readonly sequence: number;
  readonly number: number;
  readonly pending: number;
}

export function deliveriesIn(replies: readonly Reply[]): Delivery[] {
  return replies.filter(({ status }) => status === "").map((reply) => {
    const [deliveries, sequence, number, , pending] = reply.reply.split(".").slice(4).map(Number);
    return { ...reply, deliveries: deliveries!, sequence: sequence!, number: number!, pending: pending! };
  });
}

export function sequencesOf(deliveries: readonly Delivery[]): number[] {
  return deliveries.map(({ sequence }) => sequence);
}

/** Publishes one message to each subject. Its payload is its subject. */
export async function publishTo({ client }: VirtualJetStream, ...subjects: readonly string[]): Promise<void> {
  for (const subject of subjects) assert.equal((await client.json(subject, subject)).error, undefined);
}

export class TestConsumer {
  readonly #servers: VirtualJetStream;

  constructor(servers: VirtualJetStream, readonly stream: string, readonly name: string) {
    this.#servers = servers;
  }

  static async create(servers: VirtualJetStream, stream: string, name: string, config: object = {}) {
    const consumer = new TestConsumer(servers, stream, name);
    assert.equal((await consumer.configure(config)).error, undefined);
    return consumer;
  }

  /** Creates or updates the consumer, and returns the reply. */
  configure(config: object, more: object = {}): Promise<Json> {
    const all = { durable_name: this.name, ack_policy: "explicit", ack_wait: HOUR, ...config };
    return this.api("CREATE", { stream_name: this.stream, config: all, ...more });
  }

  api(verb: string, body: string | object = ""): Promise<Json> {
    return this.#servers.client.api(`CONSUMER.${verb}.${this.stream}.${this.name}`, body);
  }

  /** Returns the messages that are available now. */
  async fetch(batch = 100): Promise<Delivery[]> {
    const { client, clock } = this.#servers;
    const replies = client.send(`$JS.API.CONSUMER.MSG.NEXT.${this.stream}.${this.name}`, {
      batch,
      expires: SECOND / 5,
    });
    await clock.advance(250);
    return deliveriesIn(replies);
  }

  /** Sends an ack of any kind, and waits for its confirmation. */
  async ack(delivery: Reply | undefined, body = "+ACK"): Promise<void> {
    assert.equal((await this.#servers.client.request(delivery!.reply, body))?.status, "");
  }
}
