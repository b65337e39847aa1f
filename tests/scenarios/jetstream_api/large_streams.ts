/** Streams that are large enough for the server to work on them in steps. */
import assert from "node:assert/strict";
import { deliveriesIn, SECOND, sequencesOf, TestConsumer } from "./test_consumer.ts";
import type { VirtualJetStream } from "./virtual_jetstream.ts";

/** Above the number of messages that one operation may remove. */
export const MANY = 4_600;

/** Message `i` has the sequence `i + 1` in a new stream, and one byte of data. */
export async function fill({ client }: VirtualJetStream, count: number, subjectOf: (i: number) => string) {
  for (let i = 0; i < count; i++) {
    if ((i + 1) % 1_000 > 0 && i + 1 < count) client.publish(subjectOf(i), "x");
    else assert.equal((await client.json(subjectOf(i), "x")).error, undefined);
  }
}

/** Returns the sequences of the stream's messages, from its deleted ones. */
export async function sequencesIn({ client }: VirtualJetStream, stream = "S"): Promise<number[]> {
  const { state } = await client.api(`STREAM.INFO.${stream}`, { deleted_details: true });
  const deleted = new Set(state.deleted ?? []);
  const sequences = range(state.first_seq, state.last_seq).filter((each) => !deleted.has(each));
  assert.equal(sequences.length, state.messages);
  return sequences;
}

/** Creates a consumer that has `count` pending messages, and returns their deliveries. */
export async function withPending(servers: VirtualJetStream, name: string, count: number, config: object = {}) {
  const consumer = await TestConsumer.create(servers, "S", name, { max_ack_pending: -1, ...config });
  const replies = servers.client.send(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, { batch: count, expires: 60 * SECOND });
  await servers.clock.until(() => replies.length >= count, 60_000, "the deliveries");
  const deliveries = deliveriesIn(replies);
  assert.equal(sequencesOf(deliveries).length, count);
  return { consumer, deliveries };
}

export function range(first: number, last: number): number[] {
  return Array.from({ length: Math.max(0, last + 1 - first) }, (_, i) => first + i);
}
