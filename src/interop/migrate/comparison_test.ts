/** What a comparison reports as missing, waits for, or ignores. */
import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { ChannelView } from "../../protocol/administration.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { compare } from "./comparison.ts";
import type { StreamPlan } from "./plan.ts";
import type { Source } from "./source.ts";
import type { Target } from "./target.ts";

const TIMEOUT = 1_000;

interface Scene {
  /** First and last message. */
  readonly channel: readonly [number, number];
  /** The stream's first and last message at a given time. */
  readonly stream: (now: number) => readonly [number, number];
  readonly maxAge?: number;
  /** The age of each of the channel's messages, in milliseconds. */
  readonly age?: (sequence: number) => number;
}

async function differenceIn({ channel: [first, last], stream, maxAge = 0, age = () => 0 }: Scene) {
  const clock = new VirtualClock();
  const view = { name: "foo", first_seq: first, last_seq: last, msgs: last - first + 1 } as ChannelView;
  const message = (sequence: number) => {
    const timestamp = clock.wall() - nanosFromMillis(age(sequence));
    return { sequence, data: new Uint8Array([sequence]), timestamp };
  };
  const range = (from: number, to: number) => Array.from({ length: Math.max(0, to - from + 1) }, (_, i) => from + i);
  const source = {
    look: async () => view,
    read: async (_channel: ChannelView, from: number) => ({ messages: range(from, last).map(message), next: last + 1 }),
  } as unknown as Source;
  const target = {
    async info() {
      const [first_seq, last_seq] = stream(clock.now());
      return { state: { first_seq, last_seq } };
    },
    async *messages(_plan: StreamPlan, from: number, to: number) {
      yield* range(from, to).map(message);
    },
  } as unknown as Target;
  const plan = { channel: "foo", stream: "foo", maxAge } as StreamPlan;
  const found = compare(plan, view, { source, target, clock, deadline: TIMEOUT });
  await clock.advance(2 * TIMEOUT);
  return (await found).difference;
}

Deno.test("messages that the stream does not have are a difference, wherever they are missing", async () => {
  const channel = [1, 10] as const;
  assert.equal(await differenceIn({ channel, stream: () => [1, 10] }), undefined);
  assert.equal(await differenceIn({ channel, stream: () => [11, 10] }), "messages 1 to 10 are missing");
  assert.equal(await differenceIn({ channel, stream: () => [2, 10] }), "message 1 is missing");
  assert.equal(await differenceIn({ channel, stream: () => [1, 7] }), "messages 8 to 10 are not copied yet");
  assert.equal(await differenceIn({ channel, stream: () => [1, 0] }), "messages 1 to 10 are not copied yet");
});

Deno.test("a running copy is waited for", async () => {
  const stream = (now: number) => [1, now < TIMEOUT / 2 ? 7 : 10] as const;
  assert.equal(await differenceIn({ channel: [1, 10], stream }), undefined);
});

Deno.test("expired messages are not missing although only the stream has removed them yet", async () => {
  const old: Scene = { channel: [1, 10], stream: () => [4, 10], maxAge: 5_000 };
  assert.equal(await differenceIn({ ...old, age: (sequence) => sequence < 4 ? 6_000 : 0 }), undefined);
  assert.equal(
    await differenceIn({ ...old, age: (sequence) => sequence < 3 ? 6_000 : 0 }),
    "message 3 is missing",
  );
});
