import assert from "node:assert/strict";
import { TEST_TIMEOUT } from "../../../../tests/support/deadline.ts";
import {
  authority,
  clientIdentity,
  serverIdentity,
  untrustedIdentity,
} from "../../../../tests/support/certificates.ts";
import type { Connection } from "../../../ports/network.ts";
import { systemNetwork } from "../../network/network.ts";
import { secureNatively } from "./native_tls.ts";
import { isCurrentRuntime } from "../../runtime_version.ts";

const network = systemNetwork();

async function pair(run: (server: Connection, client: Connection) => Promise<void>): Promise<void> {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const [server, client] = await Promise.all([
    listener.accept(),
    network.dial(listener.address, { timeout: TEST_TIMEOUT }),
  ]);
  try {
    await run(server!, client);
  } finally {
    server!.close();
    client.close();
    listener.close();
  }
}

Deno.test(
  "secureNatively() speaks with our server side",
  { ignore: !isCurrentRuntime },
  () =>
    pair(async (plainServer, plainClient) => {
      const [server, client] = await Promise.all([
        network.secureServer(plainServer, { ...serverIdentity, timeout: TEST_TIMEOUT }),
        secureNatively(plainClient, { authorities: authority, serverName: "localhost", timeout: TEST_TIMEOUT }),
      ]);
      await client.write(new TextEncoder().encode("hello"));
      const into = new Uint8Array(5);
      for (let at = 0; at < into.length;) at += await server.read(into.subarray(at));
      assert.equal(new TextDecoder().decode(into), "hello");
      client.close();
      server.close();
    }),
);

Deno.test(
  "secureNatively() refuses a server that its authorities do not know",
  { ignore: !isCurrentRuntime },
  () =>
    pair(async (plainServer, plainClient) => {
      const server = network.secureServer(plainServer, { ...serverIdentity, timeout: TEST_TIMEOUT }).catch(() =>
        undefined
      );
      await assert.rejects(secureNatively(plainClient, { serverName: "localhost", timeout: TEST_TIMEOUT }), {
        name: "NetworkFailed",
      });
      (await server)?.close();
    }),
);

Deno.test("secureNatively() names the remedy for a certificate that is its own authority", () =>
  pair(async (plainServer, plainClient) => {
    const server = network.secureServer(plainServer, { ...untrustedIdentity, timeout: TEST_TIMEOUT }).catch(() =>
      undefined
    );
    const options = { authorities: untrustedIdentity.certificate, serverName: "localhost", timeout: TEST_TIMEOUT };
    const message = /own authority \(CA:TRUE\) needs Deno 2\.9/;
    await assert.rejects(secureNatively(plainClient, options), { code: "ENOTSUP", message });
    (await server)?.close();
  }));

Deno.test("secureNatively() names what it does not support", () =>
  pair(async (_server, client) => {
    await assert.rejects(secureNatively(client, clientIdentity), { code: "ENOTSUP", message: /needs Deno 2\.9/ });
    await assert.rejects(secureNatively(client, { verify: false }), { code: "ENOTSUP" });
  }));

Deno.test("secureNatively() closes the connection after a failure", async () => {
  for (const options of [{ serverName: "not a name" }, { serverName: "localhost" }]) {
    await pair(async (server, client) => {
      await server.write(new TextEncoder().encode("-ERR this is not TLS\r\n"));
      await assert.rejects(secureNatively(client, { ...options, timeout: TEST_TIMEOUT }), { name: "NetworkFailed" });
      while (await server.read(new Uint8Array(4096)).catch(() => 0) > 0);
    });
  }
});

Deno.test("secureNatively() names the newer runtime for an unknown issuer only if a key is trusted", async () => {
  for (const trustedKeys of [[], ["digest"]]) {
    await pair(async (plainServer, plainClient) => {
      const server = network.secureServer(plainServer, { ...serverIdentity, timeout: TEST_TIMEOUT }).catch(() => {});
      const message = trustedKeys.length === 0 ? /UnknownIssuer/ : /without -tls_client_cacert needs Deno 2\.9/;
      const options = { trustedKeys, serverName: "localhost", timeout: TEST_TIMEOUT };
      await assert.rejects(secureNatively(plainClient, options), { message });
      await (await server)?.close();
    });
  }
});
