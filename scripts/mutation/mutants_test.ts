import assert from "node:assert/strict";
import { applied, chosenTests, instrumented, type Mutant, sampleOf } from "./mutants.ts";

const SOURCE = "if (a < b) c < d && e();";

function mutant(before: string, after: string): Mutant {
  const start = SOURCE.indexOf(before);
  return { file: "a.ts", line: 1, range: [start, start + before.length], before, after };
}

const MUTANTS = [mutant("a < b", "a <= b"), mutant("c < d", "c <= d"), mutant("c < d && e();", ";")] as const;

Deno.test("a mutant replaces its range, and nested ones each report when they run", () => {
  assert.equal(applied(SOURCE, MUTANTS[2]), "if (a < b) ;");
  const text = instrumented(SOURCE, "a.ts", MUTANTS).replaceAll("globalThis.reachMutant?.", "r");
  assert.equal(text, "if ((r(0),a < b)) {r(2);(r(1),c < d) && e();}");
  assert.equal(instrumented(SOURCE, "b.ts", MUTANTS), SOURCE);
});

Deno.test("a sample depends on its seed, not on the order of the files", () => {
  assert.deepEqual(sampleOf(MUTANTS, 2, "1"), sampleOf(MUTANTS.toReversed(), 2, "1"));
  assert.ok(new Set([..."12345678"].flatMap((seed) => sampleOf(MUTANTS, 1, seed))).size > 1);
});

Deno.test("a file's own tests run first, and then the cheapest within the budget", () => {
  const cases = Object.entries({ c: 8, b: 2, a: 9 }).map(([name, cost]) => ({
    file: `${name}_test.ts`,
    name,
    cost,
    reached: [],
  }));
  assert.deepEqual(chosenTests(cases, "a.ts", 10).map(({ name }) => name), ["a", "b"]);
});
