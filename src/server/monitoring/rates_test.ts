import assert from "node:assert/strict";
import { Rates } from "./rates.ts";

/** Returns the rates of a counter that grows by ten per second, sampled at the given seconds after the start. */
function looks(...seconds: number[]): (number | undefined)[] {
  const rates = new Rates();
  return seconds.map((at) => rates.of(new Map([["foo", 100 + 10 * at]]), 1_000 * at)("foo"));
}

Deno.test("a rate is available from the second sample on, at any polling interval", () => {
  assert.deepEqual(looks(0, 1, 2, 7, 12, 12.1, 40), [undefined, 10, 10, 10, 10, 10, 10]);
});

Deno.test("an old sample is discarded after a long pause", () => {
  assert.deepEqual(looks(0, 1, 60, 61), [undefined, 10, undefined, 10]);
});

Deno.test("a new counter starts at zero, and a reset counter gives no negative rate", () => {
  const rates = new Rates();
  rates.of(new Map([["old", 100]]), 0);
  const rateOf = rates.of(new Map([["old", 50], ["new", 20]]), 2_000);
  assert.deepEqual([rateOf("old"), rateOf("new"), rateOf("none")], [0, 10, undefined]);
});
