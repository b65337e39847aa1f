import assert from "node:assert/strict";
import { readTtl } from "./message_ttl.ts";

Deno.test("a message TTL is seconds or a duration, and at least one second", () => {
  const texts = ["2", "90s", "1h30m", "1.5s", "1500ms", "never", "0", "999ms", "-1", "soon", "1d", ""];
  assert.deepEqual(texts.map(readTtl), [2_000, 90_000, 5_400_000, 1_500, 1_500, Infinity, ...new Array(6)]);
});
