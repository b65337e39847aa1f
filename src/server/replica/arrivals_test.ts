import assert from "node:assert/strict";
import { Arrivals } from "./arrivals.ts";

const MINUTE = 60_000_000_000n;
const channel = {} as never;

Deno.test("recent arrivals are known to be young; earlier or unobserved ones may be old", () => {
  const arrivals = new Arrivals();
  assert.equal(arrivals.firstYounger(channel, MINUTE, 0), Infinity);
  arrivals.record(channel, 7, MINUTE, 1_000);
  arrivals.record(channel, 8, MINUTE, 31_000);
  assert.equal(arrivals.firstYounger(channel, MINUTE, 2_000), 8);
  assert.equal(arrivals.firstYounger(channel, MINUTE, 59_000), 8);
  assert.equal(arrivals.firstYounger(channel, MINUTE, 61_000), 9);
  assert.equal(arrivals.firstYounger(channel, MINUTE, 91_000), Infinity);
});

Deno.test("a busy channel keeps few marks, and a message's age is underestimated only slightly", () => {
  const arrivals = new Arrivals();
  for (let i = 0; i < 100_000; i++) arrivals.record(channel, i, MINUTE, i * 10);
  const now = 1_000_000;
  const first = arrivals.firstYounger(channel, MINUTE, now);
  const age = now - first * 10;
  assert.ok(age <= 60_000 && age > 57_000, `${age} ms`);
});
