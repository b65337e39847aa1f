import assert from "node:assert/strict";
import { WalCache } from "./wal_cache.ts";
import { WalIndex } from "./wal_index.ts";

Deno.test("the cache of the log keeps the newest entries within its count and a mebibyte", () => {
  const cache = new WalCache(3);
  const add = (index: number, size: number) => cache.add({ index, term: 1, kind: 0, payload: new Uint8Array(size) });
  const held = () => Array.from({ length: 12 }, (_, index) => cache.get(index)?.index ?? []).flat();
  for (let index = 1; index <= 6; index++) add(index, 1);
  assert.deepEqual([held(), cache.first], [[4, 5, 6], 4]);
  cache.dropThrough(4);
  cache.truncateAfter(5);
  add(6, 2 ** 20 - 1);
  assert.deepEqual(held(), [5, 6]);
  add(7, 1);
  assert.deepEqual(held(), [6, 7]);
  cache.clear();
  assert.deepEqual([held(), cache.first], [[], Infinity]);
  add(9, 2 ** 20);
  assert.deepEqual(held(), [9]);
  add(10, 1);
  assert.deepEqual(held(), [10]);
});

Deno.test("the index of the log keeps its entries while it grows and is compacted", () => {
  const index = new WalIndex();
  for (let i = 1; i <= 5000; i++) {
    index.add(i, i % 16, i + 1, i + 2, i + 3);
    if (i % 900 === 0 && i < 3000) index.rebase(i - 100, i - 100);
  }
  index.rebase(5, 5);
  assert.deepEqual([index.baseIndex, index.term(2600), index.term(2599), index.lastTerm], [
    2600,
    2600,
    undefined,
    5000,
  ]);
  for (let i = 2601; i <= 5000; i += 37) {
    const found = [index.term(i), index.kind(i), index.segment(i), index.offset(i), index.length(i)];
    assert.deepEqual(found, [i, i % 16, i + 1, i + 2, i + 3]);
  }
  for (const absent of [2600, 5001]) assert.throws(() => index.kind(absent), /is not in the log \(2600, 5000]/);
  index.truncateAfter(0);
  assert.deepEqual([index.lastIndex, index.lastTerm], [2600, 2600]);
});
