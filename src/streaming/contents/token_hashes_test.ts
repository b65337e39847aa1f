import assert from "node:assert/strict";
import { SubjectIndex } from "./subject_index.ts";
import { SubjectPatterns } from "./subject_patterns.ts";
import { countSubjects } from "./subject_search.ts";
import { TokenHashes, TokenQuery } from "./token_hashes.ts";

Deno.test("a block whose subjects keep changing is rebuilt rarely, and still finds the present ones", () => {
  const names = new Map<number, string>();
  let reads = 0;
  const hashes = new TokenHashes((id) => {
    const bytes = new TextEncoder().encode(names.get(id) ?? "");
    reads++;
    return { bytes, start: 0, end: bytes.length };
  });
  for (let i = 0; i < 1_100; i++) {
    const id = 256 + i % 4;
    names.set(id, `a.${i}`);
    hashes.add(id);
    assert.ok(hashes.mayMatch([new TokenQuery(`*.${i}`)], id));
  }
  assert.equal(reads, 1_100 + 2 * 255);
  assert.deepEqual(["*.1099", "b.*"].map((pattern) => hashes.next([new TokenQuery(pattern)], 1)), [259, 0]);
});

Deno.test("subjects are counted after a sequence, whichever way their filter is searched", () => {
  const index = new SubjectIndex(0);
  for (const [i, subject] of ["a.a", "a.b", "a.a", "b.c"].entries()) index.add(i + 1, subject, 1);
  const counts = (...filters: string[]) =>
    [0, 1, 2, 3, 4].map((after) => countSubjects(index, new SubjectPatterns(filters), after));
  assert.deepEqual([counts("a.a", "a.b"), counts("a.*"), counts(">")], [[2, 2, 1, 0, 0], [2, 2, 1, 0, 0], [
    3,
    3,
    2,
    1,
    0,
  ]]);
});
