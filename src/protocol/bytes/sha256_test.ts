import assert from "node:assert/strict";
import { sha256 } from "./sha256.ts";

Deno.test("the digest is the runtime's for every length up to three blocks", async () => {
  for (let length = 0; length <= 192; length++) {
    const bytes = Uint8Array.from({ length }, (_, i) => i * 37 + length);
    assert.deepEqual(sha256(bytes), new Uint8Array(await crypto.subtle.digest("SHA-256", bytes)), `${length}`);
  }
});
