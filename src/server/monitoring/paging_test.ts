import assert from "node:assert/strict";
import type { Pauses } from "../../ports/time_slices.ts";
import { highestFirst, measureAhead, sortedPage } from "./paging.ts";

Deno.test("items are measured once before the sort, except those that a pause has removed", async () => {
  const present = new Set([1, 2, 3]);
  const measured: number[] = [];
  const compare = highestFirst((item: number) => (measured.push(item), item), () => 0);
  const pauses = { isDue: true, pause: async () => void present.delete(2) } as Pauses;
  await measureAhead([...present], compare, (item) => present.has(item), pauses);
  assert.deepEqual(measured, [1, 3]);
  assert.deepEqual(sortedPage(present, compare, { offset: 0, limit: 2 }), [3, 1]);
  assert.deepEqual(measured, [1, 3]);
});
