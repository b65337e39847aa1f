import assert from "node:assert/strict";
import { endOfPage, MessageSizes } from "./message_sizes.ts";

Deno.test("a full page keeps its sizes however much they differ, also after a change", () => {
  for (const spread of [0, 255, 256, 65_535, 65_536]) {
    for (const place of [0, 7]) {
      const sizes = new MessageSizes();
      for (let i = 0; i < 512; i++) sizes.set(i, i === place ? 1 + spread : 1);
      assert.deepEqual([sizes.get(place), sizes.get(511), sizes.sumOfPage(9)], [1 + spread, 1, 512 + spread]);
      assert.deepEqual([sizes.set(8, 0), sizes.get(8), sizes.get(place), sizes.get(512)], [1, 0, 1 + spread, 0]);
    }
  }
});

Deno.test("sizes are filled and freed across pages, and a passed page is released", () => {
  const sizes = new MessageSizes();
  assert.deepEqual([sizes.fill(500, 1536, 2), sizes.fill(510, 2047, 3)], [0, 2 * 1026]);
  assert.deepEqual([509, 510, 1024, 2046, 2047].map((sequence) => sizes.get(sequence)), [2, 3, 3, 3, 0]);
  assert.deepEqual([sizes.dropFront(500, 505), sizes.dropFront(505, 1030)], [10, 10 + 3 * 520]);
  assert.deepEqual([0, 512, 1024].map((sequence) => sizes.sumOfPage(sequence)), [0, 0, 3 * 512]);
  assert.deepEqual([endOfPage(511), endOfPage(512)], [512, 1024]);
});
