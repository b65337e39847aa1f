/** Unusable certificates are reported where the operator looks, and as early as possible. */
import assert from "node:assert/strict";
import { certificatePath } from "../../support/certificates.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { scenario } from "../../support/scenario.ts";
import { eventually } from "../../support/deadline.ts";
import { Nodes } from "../accounts/support.ts";
import { notConnected } from "../../../src/commands/operator/admin_client.ts";
import { configurationProblems } from "../../../src/process/check.ts";
import { StartFailed } from "../../../src/protocol/errors.ts";
import { effectiveOptions, type RunRequest } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { embeddedNats } from "../../../src/compose/plugins/embedded_nats.ts";
import type { System } from "../../../src/compose/registry.ts";
import { refusalOfKeyPair, systemClock, systemFiles, systemNetwork, systemRandom } from "../../../src/system/mod.ts";

function parsed(text: string, args: readonly string[] = []) {
  const read = (path: string) => path === "x.conf" ? text : Deno.readTextFileSync(path);
  const io = { read, env: () => undefined, refusalOfKeyPair };
  return parseCommandLine(["-a", "127.0.0.1", "-p", "-1", "-c", "x.conf", ...args], io);
}

const pair = (certificate: string, key: string) =>
  `cert_file: "${certificatePath(certificate)}", key_file: "${certificatePath(key)}"`;

Deno.test("start-up fails with a key that cannot serve any client", () => {
  const short = /error parsing X509 certificate\/key pair: the RSA key has 1024 bits, and this server needs 2048/;
  const other = /error parsing X509 certificate\/key pair: tls: private key does not match public key/;
  const cluster = (tls: string) => `streaming { }\ncluster { listen: "127.0.0.1:-1", tls { ${tls} } }`;
  const cases: readonly [string, readonly string[], RegExp][] = [
    [`tls { ${pair("short.pem", "short.key")} }`, [], short],
    [cluster(pair("short.pem", "short.key")), [], short],
    ["", ["-tls", "-tlscert", certificatePath("short.pem"), "-tlskey", certificatePath("short.key")], short],
    [`tls { ${pair("server.pem", "client.key")} }`, [], other],
  ];
  for (const [text, args, reason] of cases) {
    const result = parsed(text, args);
    assert.equal(result.kind, "exit", text);
    const { code, stdout, stderr } = result as Extract<typeof result, { kind: "exit" }>;
    assert.equal(code, 1);
    assert.match(stdout + stderr, reason);
  }
});

Deno.test("an expired client, server or CA certificate is reported at start-up", async () => {
  const authority = `ca_file: "${certificatePath("expired.pem")}"`;
  const tls = `tls { ${pair("expired.pem", "odd.key")}, ${authority} }`;
  const result = parsed(`streaming { }\n${tls}\ncluster { listen: "127.0.0.1:-1", name: c, ${tls} }`);
  assert.equal(result.kind, "run");
  const { options } = result as Extract<typeof result, { kind: "run" }>;
  const log = new RecordingLog();
  const system = {
    clock: systemClock(),
    random: systemRandom(),
    files: systemFiles(),
    network: systemNetwork(),
    log,
    natsLog: log,
  };
  const nats = await embeddedNats.start(
    effectiveOptions(options, () => undefined),
    system as Partial<System> as System,
  );
  await nats.close();
  const expired = `CN=odd in "${certificatePath("expired.pem")}" has expired on 2021-01-01`;
  assert.deepEqual(log.lines.filter((line) => line.includes("expired on")), [
    `WRN ${expired}: clients that check it do not connect`,
    `WRN ${expired}: clients with a certificate of it are refused`,
    `WRN ${expired}: servers that check it do not connect`,
    `WRN ${expired}: servers with a certificate of it are refused`,
  ]);
});

Deno.test("a command that is refused names its expired certificate, and otherwise asks for credentials", () => {
  const system = { clock: systemClock(), files: systemFiles(), network: systemNetwork() };
  const remedy = (certificate: string, key: string) => {
    const { options } = parsed(`tls { ${pair(certificate, key)}, verify: true }`) as RunRequest;
    const refusal = new StartFailed("nats: Authorization Violation", 1, { cause: { code: "AUTHORIZATION" } });
    return notConnected(refusal, options, system as System).message;
  };
  assert.match(remedy("expired.pem", "odd.key"), /the certificate CN=odd has expired: renew it/);
  assert.match(remedy("server.pem", "server.key"), /give credentials/);
});

Deno.test("-check refuses a certificate of version 1 for HTTPS only", async () => {
  const problems = (more: string) =>
    configurationProblems(
      parsed(`tls { ${pair("version1.pem", "odd.key")} }\n${more}`) as RunRequest,
      Deno.readTextFileSync,
    );
  assert.deepEqual(await problems(""), []);
  assert.match((await problems("https: 8222")).join(), /HTTPS needs version 3: make a new one/);
});

scenario("doctor names each node whose certificate has expired, also a follower", async (fixture) => {
  const nodes = new Nodes(fixture);
  await nodes.start(() => `websocket { listen: "127.0.0.1:-1", tls { ${pair("expired.pem", "odd.key")} } }`);
  const { server } = await nodes.leader();
  await eventually(async () => {
    const { findings } = JSON.parse((await server.page("/streaming/statusz", new URLSearchParams()))!.body);
    const expired = findings.filter(({ cause }: { cause: string }) => /^Node "n\d": .* has expired/.test(cause));
    return expired.length === 2 || undefined;
  }, "a finding for each follower");
});
