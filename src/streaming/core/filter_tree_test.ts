import fc from "fast-check";
import assert from "node:assert/strict";
import { runAtOnce } from "../../protocol/steps.ts";
import { byteFilter } from "../../protocol/subjects/subject_filter.ts";
import { overlap } from "../../protocol/subjects/subjects.ts";
import { FilterTree } from "./filter_tree.ts";

const tokens = fc.array(fc.constantFrom("a", "b", "ü", "*"), { minLength: 1, maxLength: 3 });
const filter = fc.tuple(tokens, fc.boolean()).map(([each, isOpen]) =>
  (isOpen ? [...each.slice(1), ">"] : each).join(".")
);

Deno.test("the filter tree finds the same overlapping filters as comparing each one", () => {
  const property = fc.property(fc.array(filter), fc.array(filter, { maxLength: 3 }), (filters, asked) => {
    const tree = new FilterTree<number>();
    filters.forEach((each, i) => tree.add(each, i));
    const other = runAtOnce(FilterTree.of(asked));
    const found = filters.map((_, i) => runAtOnce(tree.someOverlapping(other, (value) => value === i)));
    assert.deepEqual(found, filters.map((each) => asked.some((one) => overlap(each, one))));
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});

Deno.test("the filter tree finds the same filters as comparing each one", () => {
  const odd = fc.array(fc.constantFrom("a", "b", "ü", "*", ">", ""), { minLength: 1, maxLength: 3 });
  const property = fc.property(fc.array(filter), fc.nat(5), odd, (filters, removed, subjectTokens) => {
    const tree = new FilterTree<number>();
    filters.forEach((each, i) => tree.add(each, i));
    const bytes = new TextEncoder().encode(subjectTokens.join("."));
    const subject = { bytes, start: 0, end: bytes.length };
    tree.match(subject);
    filters.slice(0, removed).forEach((each, i) => tree.remove(each, i));
    const expected = filters.flatMap((each, i) => i >= removed && byteFilter(each)(subject) ? [i] : []);
    assert.deepEqual(tree.match(subject).flat().sort((a, b) => a - b), expected);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
