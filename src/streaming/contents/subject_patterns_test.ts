import assert from "node:assert/strict";
import { SubjectIndex } from "./subject_index.ts";
import { SubjectPatterns } from "./subject_patterns.ts";
import { memoryOfSubject } from "./subject_table.ts";

Deno.test("up to 32 patterns narrow a lookup, and more read every name unless they are literal", () => {
  const traits = (count: number, last: string) => {
    const { queries, readsAllNames } = new SubjectPatterns([...Array<string>(count - 1).fill("a"), last]);
    return [queries?.length, readsAllNames];
  };
  assert.deepEqual([traits(32, "*"), traits(33, "*")], [[32, false], [undefined, true]]);
  assert.deepEqual([traits(33, "b"), traits(33, ">"), traits(1, ">")], Array(3).fill([undefined, false]));
  assert.deepEqual(new SubjectPatterns(["a.>", "*.>", "a.b"]).prefixes, [Uint8Array.of(97, 46)]);
});

Deno.test("from 1,024 subjects on, a table knows the prefix that all of them share", () => {
  const index = new SubjectIndex();
  const allMatch = (pattern: string, { table } = index) => table.allMatch(new SubjectPatterns([pattern]));
  for (let i = 1; i <= 1024; i++) {
    assert.equal(allMatch("a.>"), false);
    index.add(i, `a.${i}`, 1);
  }
  assert.deepEqual([allMatch("a.>"), allMatch("b.>"), allMatch("a.1.>")], [true, false, false]);
  index.add(1025, "a", 1);
  assert.equal(allMatch("a.>"), false);
});

Deno.test("an index estimates its memory, and releases a large table with its last message", () => {
  for (const count of [254, 4095, 4096]) {
    const index = new SubjectIndex();
    for (let i = 1; i <= count; i++) index.add(i, `${1000 + i}`, 1);
    assert.deepEqual([memoryOfSubject(4), index.table.memory], [60, 60 * count]);
    const before = index.memory;
    index.ending.add(1, 5, index);
    assert.equal(index.memory - before, 20);
    index.removeAll(index.sequences());
    assert.equal(index.table.memory, count < 255 ? 55 * count : 0);
  }
});

Deno.test("a step of a removal covers a number of messages, whatever the gaps between them", () => {
  const index = new SubjectIndex();
  for (const sequence of [1, 5, 9, 13]) index.add(sequence, "a", 1);
  const ends = [[3, 2], [14, 2], [14, 0], [7, 3], [20, 4]] as const;
  assert.deepEqual(ends.map(([end, most]) => index.endOfRemovalStep(end, most)), [3, 9, 1, 7, 20]);
  assert.deepEqual([index.gaps(4, 7, 9), index.gaps(1, 20, 4), index.gaps(12, 15, 9)], [[4, 6, 7], [2, 3, 4, 6], [
    12,
    14,
    15,
  ]]);
});
