import assert from "node:assert/strict";
import fc from "fast-check";
import { type SubjectEntry, SubjectMap } from "./subject_map.ts";
import { covers, overlap } from "./subjects.ts";

const pattern = fc.tuple(fc.array(fc.constantFrom("a", "b", "*"), { maxLength: 3 }), fc.constantFrom("a", "*", ">"))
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
