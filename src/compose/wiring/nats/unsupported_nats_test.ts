import assert from "node:assert/strict";
import type { NatsOptions } from "../../../config/mod.ts";
import { parseCommandLine } from "../../../config/with_files.ts";
import { ineffectiveNats, refusalOfJetStream } from "./unsupported_nats.ts";

function natsOf(text: string): NatsOptions {
  const parsed = parseCommandLine(["-c", "x.conf"], { read: () => text, env: () => undefined });
  assert.equal(parsed.kind, "run");
  return (parsed as { options: { nats: NatsOptions } }).options.nats;
}

const accounts = (more: string) =>
  `accounts { A { exports: [{ stream: "x.>" }] }, B { users: [{ user: b, password: b }], ${more} } }\n`;

Deno.test("with accounts, the streaming server's account must enable JetStream", () => {
  const has = (text: string) => refusalOfJetStream(natsOf(text), "B") === undefined;
  assert.ok(has("port: 4222\n"));
  assert.ok(has(accounts("jetstream: enabled")) && has(accounts("jetstream { max_file: 1G }")));
  assert.ok(!has(accounts("")) && !has(accounts("jetstream: disabled")));
});

Deno.test("jetstream is a switch or a map, in which some keys have no effect and others are refused", () => {
  const of = (text: string) => {
    const { jetstream, jetstreamDomain, jetstreamUnused } = natsOf(text);
    return [jetstream, jetstreamDomain, jetstreamUnused];
  };
  for (const on of ["enabled", "true", "{ }"]) assert.deepEqual(of(`jetstream: ${on}\n`), [true, "", []]);
  assert.deepEqual(of("jetstream: disabled\n"), [false, "", []]);
  assert.deepEqual(of("jetstream { enabled: false }\n"), [false, "", []]);
  assert.deepEqual(of("jetstream { domain: d, store_dir: x, unique_tag: t }\n"), [true, "d", ["unique_tag"]]);
  assert.deepEqual(of("jetstream { tpm { pcr: 22 } }\n"), [true, "", ["tpm"]]);
  const refused = parseCommandLine(["-c", "x"], {
    read: () => "jetstream { tpm { KEYS_FILE: k } }",
    env: () => undefined,
  });
  assert.match(JSON.stringify(refused), /\\"tpm\\" of \\"jetstream\\" is not supported by this server/);
});

Deno.test("settings without effect are named in a warning", () => {
  assert.deepEqual(ineffectiveNats(natsOf("port: 4222\n")), []);
  assert.equal(ineffectiveNats(natsOf("prof_port: 7\n")).length, 1);
  assert.deepEqual(ineffectiveNats(natsOf("jetstream { max_file: 1G, sync_interval: 1s }\n")), [
    '"sync_interval" of "jetstream" has no effect',
  ]);
  assert.deepEqual(ineffectiveNats(natsOf('cluster { name: a, pool_size: 3, compression: "s2_auto" }\n')), [
    '"pool_size" of "cluster" has no effect',
    '"compression" of "cluster" has no effect',
  ]);
  const tls = (what: string) => `tls { ${what} }\ncluster { port: 1, tls { ${what} } }\n`;
  const curves = ineffectiveNats(natsOf(tls("curve_preferences: [CurveP256]")));
  assert.deepEqual(curves.map((line) => line.split(" has ")[0]), [
    '"curve_preferences" of "tls"',
    '"curve_preferences" of "cluster.tls"',
  ]);
  assert.deepEqual(ineffectiveNats(natsOf(tls('cipher_suites: ["TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"]'))), []);
  const old = ineffectiveNats(natsOf(tls('cipher_suites: ["TLS_RSA_WITH_AES_128_CBC_SHA"]')));
  assert.match(old[0]!, /"cipher_suites" of "tls" has no suite/);
});
