import fc from "fast-check";
import assert from "node:assert/strict";
import { rounds } from "../../../tests/support/series.ts";
import { byteFilter, subjectFilter } from "./subject_filter.ts";
import { matches } from "./subjects.ts";

Deno.test("compiled filters agree with pattern matching, on text and on bytes", () => {
  const tokens = fc.array(fc.constantFrom("a", "ab", "b", "é", "*", "**", "a*"), { minLength: 1, maxLength: 4 });
  const patterns = fc.tuple(tokens, fc.boolean()).map(([tokens, isOpen]) =>
    [...tokens, ...isOpen ? [">"] : []].join(".")
  );
  const subjects = fc.array(fc.constantFrom("a", "ab", "b", "é"), { minLength: 1, maxLength: 5 });
  fc.assert(
    fc.property(fc.oneof(patterns, fc.constant(">")), subjects, (pattern, tokens) => {
      const subject = tokens.join(".");
      const bytes = new TextEncoder().encode(`x${subject}.a`);
      const run = { bytes, start: 1, end: bytes.length - 2 };
      const expected = matches(pattern, subject);
      assert.deepEqual([subjectFilter(pattern)(subject), byteFilter(pattern)(run)], [expected, expected]);
    }),
    { seed: 30, numRuns: rounds(2_000, 100_000) },
  );
});
