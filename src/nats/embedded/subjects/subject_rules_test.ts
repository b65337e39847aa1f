import { utf8 } from "../../wire/frames.ts";
import { matches } from "../../../protocol/subjects/subjects.ts";
import assert from "node:assert/strict";
import { covers, splitEntry } from "./mod.ts";
import fc from "fast-check";

const pattern = fc.array(fc.constantFrom("a", "東", "*"), { minLength: 1, maxLength: 4 })
  .chain((tokens) => fc.boolean().map((rest) => [...tokens, ...(rest ? [">"] : [])].join(".")));
const literal = fc.array(fc.constantFrom("a", "東"), { minLength: 1, maxLength: 6 }).map((tokens) => tokens.join("."));

Deno.test("matches() and covers() handle tokens, `*` and `>`", () => {
  for (const [wide, subject] of [["a.*", "a.b"], ["a.>", "a.b.c"], [">", "a"], ["*.b", "a.b"], ["a.*", "a.*"]]) {
    assert.ok(matches(wide!, subject!), `${wide} ${subject}`);
  }
  for (const [wide, subject] of [["a.*", "a"], ["a.>", "a"], ["a", "b"], ["a.*", "a.b.c"], ["a.b", "a.*"]]) {
    assert.equal(matches(wide!, subject!), false, `${wide} ${subject}`);
  }
  assert.ok(covers("a.>", "a.*.b"));
  assert.ok(covers("a.>", "a.>"));
  assert.equal(covers("a.*", "a.>"), false);
  assert.equal(covers("*", ">"), false);
  assert.equal(covers("a.b", "a.*"), false);
});

Deno.test("a pattern matches every subject of a pattern that it covers", () => {
  fc.assert(
    fc.property(pattern, pattern, literal, (wide, narrow, subject) => {
      if (covers(wide, narrow) && matches(narrow, subject)) assert.ok(matches(wide, subject));
    }),
    { numRuns: 5_000, seed: 1 },
  );
});

Deno.test("an entry may name a queue", () => {
  assert.deepEqual(splitEntry(utf8("a.b")), { subject: "a.b", queue: undefined });
  assert.deepEqual(splitEntry(utf8(" a.b  q.* ")), { subject: "a.b", queue: "q.*" });
});
