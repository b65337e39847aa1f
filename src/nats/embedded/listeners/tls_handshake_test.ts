import assert from "node:assert/strict";
import { type Connection, GoneBeforeHandshake, NetworkFailed } from "../../../ports/network.ts";
import { acceptHandshake, type HandshakeDependencies, secure } from "./tls_handshake.ts";

Deno.test("a reset before INFO is told from a failed handshake", async () => {
  const reset = { write: () => Promise.reject(new NetworkFailed("ECONNRESET", "reset")) } as unknown as Connection;
  for (const tls of [{}, { allowNonTls: true }]) {
    const deps = { tls, info: () => new Uint8Array(1) } as HandshakeDependencies;
    await assert.rejects(acceptHandshake(reset, deps), GoneBeforeHandshake);
  }
});

Deno.test("handshakes beyond the limit are refused, until one has ended", async () => {
  const stalled = Promise.withResolvers<Connection>();
  const network = { secureServer: () => stalled.promise };
  const deps = { network, tls: {}, handshakes: { count: 0, limit: 1 } } as unknown as HandshakeDependencies;
  let closes = 0;
  const connection = { close: () => void closes++ } as Connection;
  const first = secure(connection, deps);
  await assert.rejects(secure(connection, deps), /1 are in progress/);
  assert.equal(closes, 1);
  stalled.reject(new NetworkFailed("", "timeout"));
  await assert.rejects(first, /timeout/);
  await assert.rejects(secure(connection, deps), /timeout/);
});
