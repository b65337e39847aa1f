/** What OpenSSL's client sees of a port: sessions, which the runtime's own client does not resume, and the chain. */
import assert from "node:assert/strict";
import {
  authority,
  certificatePath,
  chainAuthority,
  oddAuthority,
  serverIdentity,
} from "../../support/certificates.ts";
import { findProgram } from "../../support/processes/programs.ts";
import type { TlsOptions } from "../../../src/ports/network.ts";
import { systemNetwork } from "../../../src/system/mod.ts";

const openssl = findProgram("openssl");
const network = systemNetwork();
const HANDSHAKE_TIMEOUT = 120_000;
const CLIENT = "CN=client,OU=test";

/** Connects a client to a port that requires certificates. Returns the outcome at the server, and the client's output. */
async function connected(port: TlsOptions, args: readonly string[], identity = "client") {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const options = { ...serverIdentity, verify: true, timeout: HANDSHAKE_TIMEOUT, ...port };
  const [certificate, key] = ["pem", "key"].map((ending) => certificatePath(`${identity}.${ending}`)) as [
    string,
    string,
  ];
  const client = new Deno.Command(openssl!, {
    args: [
      ...["s_client", "-ign_eof", "-connect", `127.0.0.1:${listener.address.port}`, "-servername", "localhost"],
      ...["-cert", certificate, "-cert_chain", certificate, "-key", key, ...args],
    ],
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).output();
  let outcome: string;
  try {
    const server = await network.secureServer((await listener.accept())!, options);
    outcome = server.tls!.peer?.subject ?? "anonymous";
    // The session ticket arrives after the handshake, and the client saves it once it has received data.
    await server.write(new TextEncoder().encode("hello\n"));
    await server.close();
  } catch (error) {
    outcome = (error as Error).message;
  }
  listener.close();
  const { stdout, stderr } = await client;
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  return { outcome, output, summary: `${outcome}: ${/^(New|Reused), TLSv1\.\d/m.exec(output)?.[0]}` };
}

function sessionTest(name: string, run: (file: string) => Promise<void>): void {
  Deno.test(name, { ignore: openssl === undefined }, async () => {
    const file = await Deno.makeTempFile();
    await run(file).finally(() => Deno.remove(file));
  });
}

for (const minor of [2, 3]) {
  const version = `-tls1_${minor}`;
  sessionTest(`a session resumes where its certificate is trusted, and nowhere else (${version})`, async (file) => {
    const [saving, resuming] = [[version, "-sess_out", file], [version, "-sess_in", file]];
    assert.equal((await connected({ authorities: authority }, saving)).summary, `${CLIENT}: New, TLSv1.${minor}`);
    for (const authorities of [authority, oddAuthority + authority]) {
      assert.equal((await connected({ authorities }, resuming)).summary, `${CLIENT}: Reused, TLSv1.${minor}`);
    }
    // This client allows no other version, so an alert must make it discard the session.
    assert.match((await connected({ authorities: oddAuthority }, resuming)).output, /alert/);
    // A refused client gets a session too.
    const refused = await connected({ authorities: oddAuthority }, saving);
    assert.match(refused.outcome, /no authority in the CA file vouches for .*"CN=client,OU=test"/);
    assert.match((await connected({ authorities: oddAuthority }, resuming)).outcome, /^TLS handshake error/);
  });
}

sessionTest("a session of a replaced authority gets a full handshake", async (file) => {
  await connected({ authorities: authority }, ["-sess_out", file]);
  const renewed = await connected({ authorities: chainAuthority }, ["-sess_in", file], "chained");
  assert.equal(renewed.summary, "CN=chained: New, TLSv1.2");
  const unchanged = await connected({ authorities: chainAuthority }, ["-sess_in", file]);
  assert.match(unchanged.outcome, /^TLS handshake error: no authority in the CA file vouches/);
  const strict = await connected({ authorities: chainAuthority, needsTls13: true }, ["-sess_in", file], "chained");
  assert.match(strict.outcome, /an earlier session cannot be resumed: no authority/);
  assert.match(strict.output, /alert handshake failure/);
});

sessionTest("a session from before certificates were required gets a full handshake", async (file) => {
  assert.equal((await connected({ verify: false }, ["-sess_out", file])).outcome, "anonymous");
  assert.equal((await connected({ authorities: authority }, ["-sess_in", file])).summary, `${CLIENT}: New, TLSv1.2`);
});

sessionTest("a port names its authorities to the client, and presents only its own certificate", async () => {
  const { output } = await connected({ authorities: authority + oddAuthority }, ["-showcerts"]);
  assert.equal(output.match(/^ *\d+ s:/gm)?.length, 1);
  assert.match(output, /Acceptable client certificate CA names\n.*\n.*odd authority/);
  const many = await connected({ authorities: oddAuthority.repeat(200) + authority }, []);
  assert.equal(many.outcome, CLIENT);
});
