/** Commands split anywhere, at full length: too long for the ordinary tests. */
import assert from "node:assert/strict";
import { rounds } from "../../support/series.ts";
import { framesIn, mixedScript, splitsOf } from "../../support/stan/mixed_script.ts";

Deno.test("a script of 10 MB gives the same frames however it is split", () => {
  const script = mixedScript(10_000_000, 18);
  const expected = framesIn(script, [script.length]);
  assert.ok(expected.count > 30_000, `${expected.count} frames`);
  for (let seed = 1; seed <= rounds(100, 1_000); seed++) {
    assert.deepEqual(framesIn(script, splitsOf(script.length, seed)), expected, `seed ${seed}`);
  }
});
