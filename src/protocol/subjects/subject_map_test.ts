import assert from "node:assert/strict";
import fc from "fast-check";
import { runAtOnce } from "../steps.ts";
import { type SubjectEntry, SubjectMap } from "./subject_map.ts";
import { covers, overlap } from "./subjects.ts";

const pattern = fc.tuple(fc.array(fc.constantFrom("a", "東", "*"), { maxLength: 3 }), fc.constantFrom("a", "*", ">"))
  .map(([head, last]) => [...head, last].join("."));

Deno.test("a subject map finds exactly the patterns that pairwise comparison finds", () => {
  const property = fc.property(fc.array(pattern), fc.array(pattern), pattern, (added, deleted, query) => {
    const map = SubjectMap.of(added.slice(0, 3), true);
    map.absorb(SubjectMap.of(added.slice(2), true));
    for (const each of deleted) map.delete(each);
    const left = [...new Set(added).difference(new Set(deleted))].sort();
    for (const [find, expected] of [["findOverlapping", overlap], ["findCovering", covers]] as const) {
      const visited: string[] = [];
      map[find](query, ({ pattern }: SubjectEntry<boolean>) => visited.push(pattern) < 0);
      assert.deepEqual(visited.sort(), left.filter((each) => expected(each, query)));
      assert.equal(map[find](query) !== undefined, visited.length > 0);
    }
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

function mapOf(patterns: readonly string[]): SubjectMap<string> {
  const map = new SubjectMap<string>();
  for (const each of patterns) map.set(each, each);
  return map;
}

Deno.test("two subject maps report each overlapping pair once", () => {
  const property = fc.property(fc.uniqueArray(pattern), fc.uniqueArray(pattern), (first, second) => {
    const found: string[] = [];
    assert.equal(runAtOnce(mapOf(first).someOverlapping(mapOf(second), (a, b) => found.push(`${a} ${b}`) < 0)), false);
    const expected = first.flatMap((a) => second.filter((b) => overlap(a, b)).map((b) => `${a} ${b}`));
    assert.deepEqual(found.sort(), expected.sort());
    assert.equal(runAtOnce(mapOf(first).someOverlapping(mapOf(second), () => true)), expected.length > 0);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

Deno.test("comparing wildcards with literals in the same place takes a linear number of steps", () => {
  for (const [first, second] of [["s.N.a", "s.*.xN"], ["s.N.*", "s.*.xN.y"], ["N.*.N.*.a", "*.N.*.N.b"]]) {
    const stepsFor = (length: number) => {
      const listOf = (template: string) => mapOf(Array.from({ length }, (_, i) => template.replaceAll("N", `${i}`)));
      return [...listOf(first!).someOverlapping(listOf(second!), () => true)].length;
    };
    const [few, many] = [stepsFor(300), stepsFor(3_000)];
    assert.ok(few > 0 && many <= 12 * few, `${first} and ${second}: ${few} and ${many} steps`);
  }
});

Deno.test("a subject map is searched at any depth", () => {
  const [literal, wild] = ["a.", "*."].map((level) => level.repeat(100_000)) as [string, string];
  const map = mapOf([`${literal}x`, `${wild}y`]);
  assert.equal(map.findCovering(`${literal}y`)?.pattern, `${wild}y`);
  assert.equal(map.findOverlapping(`${wild}x`)?.pattern, `${literal}x`);
});
