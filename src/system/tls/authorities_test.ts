import assert from "node:assert/strict";
import { authority, certificatePath, serverIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { nodeFs } from "../node_modules.ts";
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

Deno.test("the machine's authorities are the named file, or on Linux the first of the usual ones", () => {
  const found = (variables: Record<string, string>, ...files: string[]) => {
    const [fs, { get }] = [nodeFs(), Deno.env];
    const { readFileSync } = fs;
    Deno.env.get = (name) => variables[name];
    Object.assign(fs, { readFileSync: (file: string) => files.includes(file) ? file : assert.fail() });
    try {
      return machineAuthorities();
    } finally {
      Deno.env.get = get;
      Object.assign(fs, { readFileSync });
    }
  };
  const usual = ["/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"];
  assert.equal(found({ SSL_CERT_FILE: "own" }, "own", ...usual), "own");
  assert.equal(found({}, ...usual), Deno.build.os === "linux" ? usual[0] : undefined);
  assert.equal(found({}), undefined);
  assert.match(found({ DENO_TLS_CA_STORE: "," }) ?? "", /BEGIN CERTIFICATE/);
});
