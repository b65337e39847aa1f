import assert from "node:assert/strict";
import { keepingRecent } from "./recent.ts";

Deno.test("the results of the most recently used keys are kept", () => {
  let computed = "";
  const upper = keepingRecent(2, (key) => (computed += key, key.toUpperCase()));
  assert.equal([..."abacab"].map((key) => upper(key)).join(""), "ABACAB");
  assert.equal(computed, "abcb");
});
