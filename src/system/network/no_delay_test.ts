/** Asks the kernel whether Nagle's algorithm is off on every socket of a connection. */
import assert from "node:assert/strict";
import { authority, serverIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { systemFunctions } from "../c_library.ts";
import { serveHttp } from "./http.ts";
import { systemNetwork } from "./network.ts";
import { isCurrentRuntime } from "../runtime_version.ts";

const library = systemFunctions(["linux"], {
  getsockopt: { parameters: ["i32", "i32", "i32", "buffer", "buffer"], result: "i32" },
  getpeername: { parameters: ["i32", "buffer", "buffer"], result: "i32" },
});
const options = { ignore: Deno.build.os !== "linux" || !isCurrentRuntime };
const network = systemNetwork();
const timeout = TEST_TIMEOUT;
const asClient = { authorities: authority, serverName: "localhost", timeout };

/** Returns TCP_NODELAY of each connected TCP socket, by its inode. */
function sockets(): Map<string, number> {
  const { getsockopt, getpeername } = library()!;
  const found = new Map<string, number>();
  for (const { name } of Deno.readDirSync("/proc/self/fd")) {
    const value = new Int32Array(1);
    if (getpeername(Number(name), new Uint8Array(32), new Uint32Array([32])) !== 0) continue;
    if (getsockopt(Number(name), 6, 1, value, new Uint32Array([4])) !== 0) continue;
    found.set(Deno.readLinkSync(`/proc/self/fd/${name}`), value[0]!);
  }
  return found;
}

const openedSince = (before: Map<string, number>) =>
  [...sockets()].filter(([id]) => !before.has(id)).map(([, on]) => on);

testInOwnProcess(
  import.meta.url,
  "a TLS connection has one socket at each end, which does not delay writes",
  async () => {
    const before = sockets();
    const listener = await network.listen({ host: "127.0.0.1", port: 0 });
    const [accepted, dialed] = await Promise.all([listener.accept(), network.dial(listener.address, { timeout })]);
    const ends = await Promise.all([
      network.secureServer(accepted!, { ...serverIdentity, timeout }),
      network.secureClient(dialed, asClient),
    ]);
    const found = openedSince(before);
    for (const end of ends) await end.close();
    listener.close();
    assert.deepEqual(found, [1, 1]);
  },
  options,
);

for (const isSecure of [false, true]) {
  testInOwnProcess(import.meta.url, `no monitoring connection delays writes, TLS: ${isSecure}`, async () => {
    const before = sockets();
    const listening = { host: "127.0.0.1", port: 0, ...isSecure && { tls: serverIdentity } };
    const server = await serveHttp(listening, () => ({ status: 200, headers: {}, body: "" }));
    const dialed = await network.dial(server.address, { timeout });
    const client = isSecure ? await network.secureClient(dialed, asClient) : dialed;
    await client.write(new TextEncoder().encode("GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    await client.read(new Uint8Array(1_024));
    const found = openedSince(before);
    await client.close();
    await server.close();
    assert.deepEqual(found, [1, 1]);
  }, options);
}
