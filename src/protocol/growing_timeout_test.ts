import assert from "node:assert/strict";
import { GrowingTimeout } from "./growing_timeout.ts";

Deno.test("a timeout doubles with each failure up to its limit, and returns slowly after quick replies", () => {
  const timeout = new GrowingTimeout(100, 500);
  const after = (duration: number) => (timeout.took(duration), timeout.value);
  assert.deepEqual([timeout.value, after(100), after(200), after(400), after(1)], [100, 200, 400, 500, 475]);
  for (let i = 0; i < 40; i++) after(1);
  assert.equal(timeout.value, 100);
});
