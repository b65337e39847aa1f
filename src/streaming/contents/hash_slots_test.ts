import assert from "node:assert/strict";
import { HashSlots } from "./hash_slots.ts";

const hashOf = (id: number) => Math.imul(id, 0x9e3779b1) >>> 0;

Deno.test("a table is at most half full, and is split into shards instead of growing beyond 32,768 slots", () => {
  const slots = new HashSlots(hashOf);
  const lengths = new Map<number, number>();
  for (let id = 1; id <= 16_385; id++) {
    slots.add(id, hashOf(id));
    slots.delete(id, hashOf(id));
    slots.add(id, hashOf(id));
    lengths.set(id, slots.of(0).length);
  }
  assert.deepEqual([16, 17, 16_384, 16_385].map((id) => lengths.get(id)), [32, 64, 32_768, 256]);
  assert.deepEqual([slots.merged().length, slots.merged().filter((id) => id > 0).length], [65_536, 16_385]);
  assert.deepEqual([16_384, 16_385].map((count) => new HashSlots(hashOf, count).of(0).length), [32_768, 256]);
});
