import assert from "node:assert/strict";
import { authority, certificatePath, serverIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { machineAuthorities } from "./authorities.ts";
import { systemNetwork } from "../network/network.ts";

testInOwnProcess(import.meta.url, "a certificate of an authority that the machine trusts is trusted", async () => {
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
  }
});
