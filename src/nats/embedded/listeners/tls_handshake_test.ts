import assert from "node:assert/strict";
import { type Connection, GoneBeforeHandshake, NetworkFailed } from "../../../ports/network.ts";
import { acceptHandshake, type HandshakeDependencies } from "./tls_handshake.ts";

Deno.test("a reset before INFO is told from a failed handshake", async () => {
  const reset = { write: () => Promise.reject(new NetworkFailed("ECONNRESET", "reset")) } as unknown as Connection;
  for (const tls of [{}, { allowNonTls: true }]) {
    const deps = { tls, info: () => new Uint8Array(1) } as HandshakeDependencies;
    await assert.rejects(acceptHandshake(reset, deps), GoneBeforeHandshake);
  }
});
