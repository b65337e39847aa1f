import assert from "node:assert/strict";
import fc from "fast-check";
import { apiTime } from "./stored_copy.ts";

Deno.test("an API time has no trailing zeros in its fraction", () => {
  const times = [0n, 1n, 10_000_000_000n, 86_399_999_999_999n, 86_400_120_000_000n, -1n];
  assert.deepEqual(times.map(apiTime), [
    "0001-01-01T00:00:00Z",
    "1970-01-01T00:00:00.000000001Z",
    "1970-01-01T00:00:10Z",
    "1970-01-01T23:59:59.999999999Z",
    "1970-01-02T00:00:00.12Z",
    "1969-12-31T23:59:59.999999999Z",
  ]);
});

Deno.test("an API time does not depend on the times before it", () => {
  const time = fc.oneof(fc.bigInt(1n, 2n ** 48n), fc.bigInt(1n, 2n ** 63n));
  const property = fc.property(time, (time) => {
    const seconds = new Date(Number(time / 1_000_000n)).toISOString().slice(0, 19);
    const fraction = `.${String(time % 1_000_000_000n).padStart(9, "0")}`.replace(/\.?0*$/, "");
    assert.equal(apiTime(time), `${seconds}${fraction}Z`);
  });
  fc.assert(property, { seed: 1, numRuns: 500 });
});
