import assert from "node:assert/strict";
import { authority, certificatePath, serverIdentity } from "../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../tests/support/deadline.ts";
import { machineAuthorities } from "./authorities.ts";
import { systemNetwork } from "./network.ts";

Deno.test("a server with a certificate of an authority that the machine trusts is trusted", async () => {
  const before = Deno.env.get("SSL_CERT_FILE");
  Deno.env.set("SSL_CERT_FILE", certificatePath("authority.pem"));
  const network = systemNetwork();
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  try {
    assert.equal(machineAuthorities(), authority);
    const dialed = network.dial(listener.address, { timeout: TEST_TIMEOUT });
    const [server, client] = await Promise.all([
      listener.accept().then((one) => network.secureServer(one!, { ...serverIdentity, timeout: TEST_TIMEOUT })),
      dialed.then((one) => network.secureClient(one, { serverName: "localhost", timeout: TEST_TIMEOUT })),
    ]);
    assert.ok(client.tls !== undefined);
    await client.close();
    await server.close();
  } finally {
    listener.close();
    if (before === undefined) Deno.env.delete("SSL_CERT_FILE");
    else Deno.env.set("SSL_CERT_FILE", before);
  }
});
