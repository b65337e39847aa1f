import fc from "fast-check";
import assert from "node:assert/strict";
import { covers, matches, overlap } from "./subjects.ts";

Deno.test("a pattern covers another exactly if it matches all subjects of the other", () => {
  const token = fc.constantFrom("a", "aü", "*", "*a");
  const pattern = fc.tuple(fc.array(token, { maxLength: 2 }), fc.oneof(token, fc.constant(">")))
    .map(([head, last]) => [...head, last].join("."));
  const subjects = ["a", "aü", "*a", "z"];
  for (let i = 0; i < 4 + 16 + 64; i++) subjects.push(...subjects.slice(0, 4).map((last) => `${subjects[i]}.${last}`));
  const property = fc.property(pattern, pattern, (wide, narrow) => {
    assert.equal(covers(wide, narrow), subjects.every((each) => !matches(narrow, each) || matches(wide, each)));
  });
  fc.assert(property, { seed: 44, numRuns: 1_000 });
});

Deno.test("two patterns overlap exactly if some subject matches both", () => {
  const words = ["a", "ab", "a*"];
  const extend = (heads: string[], tokens: string[]) =>
    heads.flatMap((head) => tokens.map((each) => `${head}.${each}`));
  const subjects = [...words, ...extend(words, words), ...extend(extend(words, words), words)];
  const tokens = [...words, "*"];
  const patterns = [...tokens, ">", ...extend(tokens, [...tokens, ">"]), ...extend(extend(tokens, tokens), ["a", ">"])];
  for (const a of patterns) {
    for (const b of patterns) {
      assert.equal(overlap(a, b), subjects.some((each) => matches(a, each) && matches(b, each)), `${a} and ${b}`);
    }
  }
});
