import fc from "fast-check";
import assert from "node:assert/strict";
import { byteFilter } from "../../protocol/subject_filter.ts";
import { FilterTree } from "./filter_tree.ts";

Deno.test("the filter tree finds the same filters as comparing each one", () => {
  const tokens = fc.array(fc.constantFrom("a", "b", "ü", "*"), { minLength: 1, maxLength: 3 });
  const filter = fc.tuple(tokens, fc.boolean()).map(([each, isOpen]) =>
    (isOpen ? [...each.slice(1), ">"] : each).join(".")
  );
  const property = fc.property(fc.array(filter), fc.nat(5), tokens, (filters, removed, subjectTokens) => {
    const tree = new FilterTree<number>();
    filters.forEach((each, i) => tree.add(each, i));
    const bytes = new TextEncoder().encode(subjectTokens.join("."));
    const subject = { bytes, start: 0, end: bytes.length };
    tree.match(subject);
    filters.slice(0, removed).forEach((each, i) => tree.remove(each, i));
    const expected = filters.flatMap((each, i) => i >= removed && byteFilter(each)(subject) ? [i] : []);
    assert.deepEqual([...tree.match(subject)].sort((a, b) => a - b), expected);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
