import assert from "node:assert/strict";
import { VerifiedClients } from "./verified_clients.ts";

Deno.test("a certificate counts as verified only for the authorities of its handshake, and the oldest are evicted", () => {
  const proved = new VerifiedClients();
  proved.add("A", "first");
  assert.deepEqual([proved.has("A", "first"), proved.has("B", "first"), proved.has("A", "second")], [
    true,
    false,
    false,
  ]);
  for (let i = 0; i < 65_536; i++) {
    if (i === 65_000) proved.add("A", "0");
    proved.add("A", String(i));
  }
  assert.deepEqual([proved.has("A", "first"), proved.has("A", "0"), proved.has("A", "65535")], [false, true, true]);
});
