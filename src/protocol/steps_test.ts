import assert from "node:assert/strict";
import { findInSteps, runAtOnce } from "./steps.ts";

Deno.test("a search takes more steps for more items and for longer texts, and ends at the first result", () => {
  const stepsFor = (items: unknown[]) => [...findInSteps(items, () => undefined)].length;
  assert.equal(stepsFor(new Array(100).fill("a.b")), 0);
  assert.equal(stepsFor(new Array(1_024).fill("a.b")), 4);
  assert.ok(stepsFor(new Array(100).fill("a.".repeat(2_000))) > 30);
  const visited: number[] = [];
  assert.equal(runAtOnce(findInSteps([1, 2, 3], (each) => visited.push(each) === 2 ? "found" : undefined)), "found");
  assert.deepEqual(visited, [1, 2]);
});
