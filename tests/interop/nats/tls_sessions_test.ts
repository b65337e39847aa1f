/** TLS sessions that a client resumes, with OpenSSL's client, since the runtime's own does not. */
import assert from "node:assert/strict";
import { authority, certificatePath, oddAuthority, serverIdentity } from "../../support/certificates.ts";
import { findProgram } from "../../support/processes/programs.ts";
import type { Connection } from "../../../src/ports/network.ts";
import { systemNetwork } from "../../../src/system/mod.ts";

const openssl = findProgram("openssl");
const network = systemNetwork();
const HANDSHAKE_TIMEOUT = 120_000;

/** Connects a client to a port that requires certificates from these CAs, and returns the outcome at the server. */
async function connected(authorities: string, session: readonly string[]): Promise<string> {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const accepting = (async () => {
    const options = { ...serverIdentity, authorities, verify: true, timeout: HANDSHAKE_TIMEOUT };
    return await network.secureServer((await listener.accept())!, options);
  })();
  const client = new Deno.Command(openssl!, {
    args: [
      ...["s_client", "-quiet", "-connect", `127.0.0.1:${listener.address.port}`, "-servername", "localhost"],
      ...["-cert", certificatePath("client.pem"), "-key", certificatePath("client.key"), ...session],
    ],
    stdin: "piped",
    stdout: "null",
    stderr: "null",
  }).spawn();
  let outcome: string;
  try {
    const server: Connection = await accepting;
    outcome = server.tls!.peer!.subject;
    // The session ticket arrives after the handshake, and the client saves it once it has received data.
    await server.write(new TextEncoder().encode("hello\n"));
    server.close();
  } catch (error) {
    outcome = (error as Error).message;
  }
  listener.close();
  await client.stdin.close().catch(() => {});
  await client.status;
  return outcome;
}

for (const version of ["-tls1_2", "-tls1_3"]) {
  Deno.test({
    name: `a session resumes where its certificate was proved, and nowhere else (${version})`,
    ignore: openssl === undefined,
    fn: async () => {
      const file = await Deno.makeTempFile();
      const resuming = [version, "-sess_in", file];
      assert.equal(await connected(authority, [version, "-sess_out", file]), "CN=client,OU=test");
      assert.notEqual((await Deno.readTextFile(file)).length, 0, "no session came");
      assert.equal(await connected(authority, resuming), "CN=client,OU=test");
      assert.match(await connected(oddAuthority, resuming), /"CN=client,OU=test" was not proved to this port$/);
      // A refused client gets a session too.
      const refused = await connected(oddAuthority, [version, "-sess_out", file]);
      assert.match(refused, /no authority in the CA file vouches for .*"CN=client,OU=test"/);
      assert.match(await connected(oddAuthority, resuming), /"CN=client,OU=test"/);
      await Deno.remove(file);
    },
  });
}
