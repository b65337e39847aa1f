import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { rounds } from "../../../tests/support/series.ts";
import { PieceReader } from "../../protocol/bytes/pieces.ts";
import { subjectFilter } from "../../protocol/subjects/subject_filter.ts";
import { SubjectIndex } from "./subject_index.ts";
import { SubjectPatterns } from "./subject_patterns.ts";

function assertFinds(index: SubjectIndex, names: Map<number, string>, patterns: string[], from: number): void {
  const filters = patterns.map(subjectFilter);
  const all = [...names].filter(([, name]) => filters.some((filter) => filter(name)));
  const later = all.map(([sequence]) => sequence).filter((sequence) => sequence >= from);
  const compiled = new SubjectPatterns(patterns);
  const visited: number[] = [];
  index.visitMatching(compiled, from, from + 5_000, (sequence) => visited.push(sequence) < 300);
  assert.deepEqual(visited, later.filter((sequence) => sequence <= from + 5_000).slice(0, 300));
  assert.deepEqual([index.countMatching(compiled, from), index.countMatching(compiled, 0)], [later.length, all.length]);
  assert.equal([...index.subjectsOf(patterns)].length, new Set(all.map(([, name]) => name)).size);
  if (patterns.length > 1) return;
  assert.deepEqual([index.firstOf(patterns[0]!, from), index.lastOf(patterns[0]!)], [
    later[0] ?? 0,
    all.at(-1)?.[0] ?? 0,
  ]);
}

Deno.test("searches by pattern find what a comparison of every message finds, while the index changes", () => {
  for (let seed = 1; seed <= rounds(1, 10); seed++) {
    const random = new SeededRandom(seed);
    let index = new SubjectIndex(seed);
    const names = new Map<number, string>();
    let last = 0;
    const add = (name: string) => {
      index.add(++last, name, 1);
      names.set(last, name);
    };
    for (let round = 0; round < 6; round++) {
      for (let i = 0; i < 5_000; i++) add(`kv.b.${random.below(3)}.${round * 300 + random.below(600)}.${i % 4}`);
      if (round === 3) add("kv.b");
      if (round === 4) add("kv.c.*.1.1");
      const device = () => random.below(round * 300 + 600);
      const queries = [
        ["kv.b.>"],
        ["kv.b.1.>"],
        [`kv.*.*.${device()}.>`],
        [`kv.b.0.${device()}.1`],
        ["*.*.*.none.*"],
        [`*.*.*.${device()}.*`, `*.*.2.${device()}.*`, "kv.*"],
        Array.from({ length: 40 }, (_, i) => `kv.*.${i % 3}.${i === 1 ? 1 : device()}.*`),
      ];
      for (const patterns of queries) assertFinds(index, names, patterns, random.below(last));
      for (const sequence of names.keys()) if (random.below(3) > 0) names.delete(sequence) && index.remove(sequence);
      assertFinds(index, names, queries[1]!, 1);
      if (round !== 2) continue;
      const pieces = Array.from(index.pieces(), (piece) => piece.slice());
      (index = new SubjectIndex()).restore(new PieceReader(pieces));
    }
  }
});

Deno.test("a wildcard lookup of a few subjects reads few names", () => {
  const index = new SubjectIndex();
  for (let i = 0; i < 50_000; i++) index.add(i + 1, `kv.device${Math.floor(i / 10)}.key${i % 10}`, 1);
  const name = index.table.name.bind(index.table);
  let reads = 0;
  index.table.name = (id) => (reads++, name(id));
  assert.deepEqual([index.firstOf("kv.device4000.*", 1), index.lastOf("*.device7.>")], [40_001, 80]);
  assert.equal(index.countMatching(new SubjectPatterns(["kv.>"]), 11), 49_990);
  assert.ok(reads < 200, `${reads} names were read`);
});
