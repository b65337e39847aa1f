import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { StoredSizes } from "./stored_sizes.ts";

/** Messages 1 to `count` except those in a gap. Each one's size equals its sequence. */
function sizesTo(count: number, hole: readonly number[] = []): StoredSizes {
  const sizes = new StoredSizes();
  for (let sequence = 1; sequence <= count; sequence++) if (!hole.includes(sequence)) sizes.add(sequence, sequence);
  return sizes;
}

const shown = ({ first, last, count, bytes }: StoredSizes) => [first, last, count, bytes];

Deno.test("evicted and truncated messages are not counted, across runs and gaps", () => {
  const sizes = sizesTo(20_000);
  assert.deepEqual(shown(sizes), [1, 20_000, 20_000, 200_010_000]);
  sizes.evictBefore(19_999);
  assert.deepEqual(shown(sizes), [19_999, 20_000, 2, 39_999]);
  const holed = sizesTo(9, [4, 5]);
  holed.evictBefore(4);
  assert.deepEqual(shown(holed), [6, 9, 4, 30]);
  holed.forgetAfter(7);
  assert.deepEqual(shown(holed), [6, 7, 2, 13]);
  holed.forgetAfter(3);
  assert.deepEqual(shown(holed), [0, 0, 0, 0]);
  holed.add(30, 1);
  assert.deepEqual(shown(holed), [30, 30, 1, 1]);
});

Deno.test("appends and evictions since a mark can be rolled back repeatedly", () => {
  const sizes = sizesTo(10);
  sizes.evictBefore(3);
  const before = shown(sizes);
  let mark = sizes.release(sizes.mark());
  for (const count of [5, 20_000]) {
    for (let i = 1; i <= count; i++) sizes.add(10 + i, 7);
    sizes.evictBefore(10 + count);
    assert.equal(sizes.count, 1);
    sizes.restore(mark);
    assert.deepEqual(shown(sizes), before);
  }
  sizes.evictBefore(99);
  assert.deepEqual(shown(sizes), [0, 0, 0, 0]);
  mark = sizes.release(sizes.mark());
  sizes.add(50, 1);
  sizes.add(60, 1);
  sizes.restore(mark);
  assert.deepEqual(shown(sizes), [0, 0, 0, 0]);
  sizes.add(11, 4);
  assert.deepEqual(shown(sizes), [11, 11, 1, 4]);
});

Deno.test("a read reaches as far as bytes and messages allow, and one message at least", () => {
  const sizes = sizesTo(20, [11, 12]);
  assert.equal(sizes.reach(1, 6, 100), 3);
  assert.equal(sizes.reach(1, 1000, 5), 5);
  assert.equal(sizes.reach(15, 1, 100), 15);
  assert.equal(sizes.reach(11, 27, 100), 14);
  assert.equal(sizes.reach(18, 1000, 100), 20);
  assert.equal(sizes.reach(21, 1000, 100), 20);
});

Deno.test("sizes follow random appends, evictions, removals and rollbacks like a list", () => {
  for (let seed = 1; seed <= rounds(3, 300); seed++) {
    const random = new SeededRandom(seed);
    const sizes = new StoredSizes();
    let [list, marked]: [number[], number[]] = [[], []];
    let [mark, last] = [sizes.mark(), 0];
    for (let step = 0; step < 60; step++) {
      const kind = random.below(6);
      if (kind < 2) {
        for (let left = random.below(kind === 0 ? 10 : 20_000); left > 0; left--) {
          list.push(last += random.below(9_000) === 0 ? 2 ** (2 + random.below(32)) : 1);
          sizes.add(last, last % 100);
        }
      } else if (kind === 2) {
        const before = list[random.below(list.length + 1)] ?? last + 1;
        sizes.evictBefore(before);
        list = list.filter((each) => each >= before);
      } else if (kind === 3) {
        const removed = new Set(marked.slice(random.below(marked.length + 1), -1).filter(() => random.below(8) > 0));
        if (removed.size > 0) sizes.remove([...removed]);
        [list, marked] = [list.filter((each) => !removed.has(each)), marked.filter((each) => !removed.has(each))];
      } else if (kind === 4) [mark, marked] = [sizes.release(sizes.mark()), [...list]];
      else {
        sizes.restore(mark);
        list = [...marked];
      }
      const bytes = list.reduce((sum, each) => sum + each % 100, 0);
      assert.deepEqual(
        shown(sizes),
        [list[0] ?? 0, list.at(-1) ?? 0, list.length, bytes],
        `seed ${seed}, step ${step}`,
      );
    }
  }
});
