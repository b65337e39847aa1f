import assert from "node:assert/strict";
import { messagesOf, put } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import { BlockPool } from "./block_pool.ts";

Deno.test("a pool hands out a fitting buffer once, and keeps only the newest within its limit", () => {
  const pool = new BlockPool(20_000);
  const [oldest, small, large] = [new Uint8Array(8000), new Uint8Array(4000), new Uint8Array(12_000)];
  for (const buffer of [oldest, small, large]) pool.give(buffer);
  assert.ok(pool.take(8000) === large && pool.take(3000) === small);
  assert.ok(pool.take(8000) !== oldest);
});

Deno.test("an unused pool frees its buffers", () => {
  const pool = new BlockPool(20_000);
  const buffer = new Uint8Array(8000);
  pool.give(buffer);
  pool.maintain();
  assert.ok(pool.take(8000) !== buffer);
});

Deno.test("large messages of channels that reuse each other's buffers stay intact", async () => {
  const { store, foo } = await new Place().withChannel();
  const channels = [foo, await store.createChannel("bar")];
  const sizeOf = (sequence: number) => [100_000, 400_000, 30, 300_000][sequence % 4]!;
  for (let sequence = 1; sequence <= 16; sequence++) {
    for (const [i, { name, messages }] of channels.entries()) {
      put(messages, name, sequence, new Uint8Array(sizeOf(sequence)).fill(2 * sequence + i));
      await messages.flush();
    }
  }
  for (const [i, { messages }] of channels.entries()) {
    const found = await messagesOf(messages);
    const intact = found.filter(({ sequence, data }) =>
      data.length === sizeOf(sequence) && data.every((byte) => byte === 2 * sequence + i)
    );
    assert.equal(intact.length, 16);
  }
});
