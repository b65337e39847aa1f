import assert from "node:assert/strict";
import { put } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { isPlaceholder, readWithPlaceholders } from "./placeholders.ts";
import { splitStored } from "./stored_message.ts";

Deno.test("other nodes read every sequence of a compacted log, whatever the range and the size of a read", async () => {
  const { store, foo: { messages } } = await new Place().withChannel({});
  const live = [1, 7, 8, 21, 30];
  for (let i = 1; i <= 30; i++) put(messages, "foo", i, `message ${i}`);
  await messages.compact!({ isLive: (sequence) => live.includes(sequence), pause: () => Promise.resolve() });
  for (const [from, to] of [[1, 30], [3, 5], [4, 21], [8, 25]] as const) {
    for (const maxBytes of [1, 60, Infinity]) {
      const seen: [number, boolean][] = [];
      for (let next: number = from; next <= to;) {
        next = await readWithPlaceholders(messages, next, to, maxBytes, (sequence, buffer, start, end) => {
          return seen.push([sequence, isPlaceholder(buffer, splitStored(buffer, start, end))]) > 0;
        });
      }
      assert.deepEqual(seen, Array.from({ length: to - from + 1 }, (_, i) => [from + i, !live.includes(from + i)]));
    }
  }
  await store.close();
});
