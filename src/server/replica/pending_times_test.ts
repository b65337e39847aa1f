import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { put, START } from "../../../tests/support/store/store_messages.ts";
import { StoreFailed } from "../../ports/store.ts";
import { openMemoryStore } from "../../store/mod.ts";
import { pendingTimes } from "./pending_times.ts";

const NOW = START + 1_000n;

/** A channel with messages 3 to 9 except 5. Some of these, and some removed ones, are pending. */
async function scene(pending: readonly number[]) {
  const { messages } = await openMemoryStore().createChannel("foo");
  for (const sequence of [3, 4, 6, 7, 8, 9]) put(messages, "foo", sequence, "x", START + BigInt(sequence));
  const subscriptions = new Map([[1, { pending: new Map(pending.map((each) => [each, 0])) }]]);
  return { messages, state: { channels: new Map([["foo", { name: "foo", subscriptions }]]) } as never };
}

Deno.test("pending messages keep their timestamps, and removed ones have none", async () => {
  const { messages, state } = await scene([1, 3, 4, 5, 6, 9]);
  const timeOf = pendingTimes(state, new Map([["foo", { messages }]]) as never, new VirtualClock(NOW));
  assert.ok(!(timeOf instanceof Promise));
  const times = [1, 3, 4, 5, 6, 9].map((sequence) => timeOf("foo", sequence));
  assert.deepEqual(times, [0n, START + 3n, START + 4n, 0n, START + 6n, START + 9n]);
});

Deno.test("an asynchronous store with partial reads returns the same timestamps", async () => {
  const { messages, state } = await scene([1, 3, 4, 5, 6, 9]);
  const later = {
    first: 3,
    last: 9,
    read: async (from: number, to: number, _bytes: number, visit: never) => await messages.read(from, to, 1, visit),
  };
  const timeOf = await pendingTimes(state, new Map([["foo", { messages: later }]]) as never, new VirtualClock(NOW));
  const times = [1, 3, 4, 5, 6, 9].map((sequence) => timeOf("foo", sequence));
  assert.deepEqual(times, [0n, START + 3n, START + 4n, 0n, START + 6n, START + 9n]);
});

Deno.test("a corrupt message does not block a new leader, and the others keep their timestamps", async () => {
  const { messages, state } = await scene([3, 4, 6, 7, 9]);
  const corrupt = {
    first: 3,
    last: 9,
    read(from: number, to: number, bytes: number, visit: never) {
      if (from === 6) throw new StoreFailed("corrupt", "corrupted data");
      return messages.read(from, to, bytes, visit);
    },
  };
  const timeOf = await pendingTimes(state, new Map([["foo", { messages: corrupt }]]) as never, new VirtualClock(NOW));
  assert.deepEqual([3, 4, 6, 7, 9].map((each) => timeOf("foo", each)), [START + 3n, START + 4n, NOW, NOW, START + 9n]);
});

Deno.test("a temporarily unreadable message does not count as removed", async () => {
  const { state } = await scene([3, 4]);
  const away = { first: 3, last: 9, read: () => Promise.reject(new StoreFailed("full", "away")) };
  const timeOf = await pendingTimes(state, new Map([["foo", { messages: away }]]) as never, new VirtualClock(NOW));
  assert.deepEqual([2, 3, 4].map((sequence) => timeOf("foo", sequence)), [0n, NOW, NOW]);
});

Deno.test("many timestamps are read in slices", async () => {
  const sequences = Array.from({ length: 3_000 }, (_, i) => i + 10);
  const { messages, state } = await scene(sequences);
  for (const sequence of sequences) put(messages, "foo", sequence, "x", START + BigInt(sequence));
  const clock = new VirtualClock(NOW);
  let elapsed = 0;
  clock.now = () => elapsed += 5;
  const reading = pendingTimes(state, new Map([["foo", { messages }]]) as never, clock);
  assert.ok(reading instanceof Promise);
  await clock.settle();
  const timeOf = await reading;
  assert.deepEqual(sequences.map((each) => timeOf("foo", each)), sequences.map((each) => START + BigInt(each)));
});

Deno.test("a store without an index of timestamps has one read in flight", async () => {
  const { messages, state } = await scene([3, 6, 9]);
  let [inFlight, most] = [0, 0];
  const read = async (from: number, to: number, bytes: number, visit: never) => {
    most = Math.max(most, ++inFlight);
    const next = await messages.read(from, to, bytes, visit);
    inFlight--;
    return next;
  };
  const timeOf = await pendingTimes(state, new Map([["foo", { messages: { read } }]]) as never, new VirtualClock(NOW));
  assert.deepEqual([most, timeOf("foo", 9)], [1, START + 9n]);
});
