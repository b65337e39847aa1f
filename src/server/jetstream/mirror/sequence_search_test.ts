import assert from "node:assert/strict";
import { lastSequenceIn } from "./sequence_search.ts";

Deno.test("the search finds the last sequence of a range among any sequences", async () => {
  for (let bits = 0; bits < 1 << 10; bits++) {
    const held = Array.from({ length: 10 }, (_, i) => i + 1).filter((sequence) => bits >> sequence - 1 & 1);
    const found = await lastSequenceIn(2, 9, (from) => Promise.resolve(held.find((each) => each >= from) ?? Infinity));
    assert.equal(found, held.findLast((each) => each >= 2 && each <= 9) ?? 0);
  }
});

Deno.test("the search takes few lookups, and ends at a failure or a wrong answer", async () => {
  let lookups = 0;
  const dense = (from: number) => Promise.resolve(++lookups && from <= 1e6 ? from : Infinity);
  assert.equal(await lastSequenceIn(1, 1e9, dense), 1e6);
  assert.ok(lookups <= 60);
  for (const answer of [undefined, 0]) {
    assert.equal(await lastSequenceIn(1, 9, () => Promise.resolve(answer)), undefined);
  }
});
