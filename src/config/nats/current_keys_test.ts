/** Keys and values that nats-server 2.14 accepts and the Go server does not know. */
import assert from "node:assert/strict";
import { createAccount } from "@nats-io/nkeys";
import { parseCommandLine } from "../with_files.ts";
import type { NatsOptions } from "../nats_options.ts";
import { checkStart } from "../start_checks.ts";

const USER_KEY = "UBO2MQV67TQTVIRV3XFTEZOACM4WLOCMCDMAWN5QVN5PI2N6JHTVDRON";
const ACCOUNT_KEY = createAccount().getPublicKey();
const PEM = "-----BEGIN CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----";
const PAIRS = "[{ cert_file: a, key_file: b }, { cert_file: c, key_file: d }]";

/** Returns the options, or why the server does not start. */
function outcomeOf(text: string): NatsOptions | string {
  const parsed = parseCommandLine(["-c", "x.conf"], {
    read: (path) => path === "x.conf" ? text : PEM,
    env: () => undefined,
  });
  if (parsed.kind !== "run") return parsed.kind === "exit" ? parsed.stderr : "";
  const refusal = checkStart(parsed.options);
  return refusal === undefined ? parsed.options.nats : refusal.hint ?? refusal.line;
}

const ACCEPTED: readonly (readonly [text: string, read: (nats: NatsOptions) => unknown, expected: unknown])[] = [
  [`tls { certs: ${PAIRS} }`, ({ tls }) => [tls?.certFile, tls?.otherCerts], ["a", [{ certFile: "c", keyFile: "d" }]]],
  [
    'tls { min_version: "1.3", ocsp_peer: false, allow_insecure_cipher_suites: true }',
    ({ tls }) => tls?.needsTls13,
    true,
  ],
  ["tls { handshake_first: auto_fallback, curve_preferences: [X25519MLKEM768] }", ({ tls }) => tls?.handshakeFirst, 50],
  [
    "tls { cipher_suites: [TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256] }",
    ({ tls }) => tls?.cipherSuites,
    ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"],
  ],
  [`resolver_pinned_accounts: ${ACCOUNT_KEY}`, ({ operators }) => operators.pinnedAccounts, [ACCOUNT_KEY]],
  ['authorization { timeout: "1500ms", proxy_required: false }', ({ authTimeout }) => authTimeout, 1.5],
  [
    `authorization { users: [{ nkey: ${USER_KEY} }] }\nno_auth_user: ${USER_KEY}`,
    ({ noAuthUser }) => noAuthUser,
    USER_KEY,
  ],
  [
    "accounts { RULES: { publish: a }, A: { users: [{ user: a, permissions: $RULES }] } }",
    ({ accounts }) => accounts.map(({ name }) => name),
    ["A"],
  ],
  ['leafnodes { isolate: true, write_deadline: "5s" }', ({ leafNodes }) => [leafNodes.isolate, leafNodes.unused], [
    true,
    ["write_deadline"],
  ]],
  [
    'leafnodes { remotes: [{ url: "nats://127.0.0.1:1", request_isolation: true, ignore_discovered_servers: true }] }',
    ({ leafNodes: { remotes: [remote] } }) => [remote?.requestsIsolation, remote?.ignoresDiscoveredServers],
    [true, true],
  ],
  ['websocket { ping_interval: "5s", headers { a: b } }', ({ webSocket }) => webSocket.unused, ["ping_interval"]],
  [
    'gateway {}, ocsp { mode: never }, ocsp_cache { type: none }, tls { ocsp_peer { verify: false }, min_version: "1.3" }',
    ({ tls }) => tls?.needsTls13,
    true,
  ],
  ["max_closed_clients: 5", ({ maxClosedClients }) => maxClosedClients, 5],
];

const REFUSED: readonly (readonly [text: string, reason: RegExp])[] = [
  [`tls { certs: ${PAIRS}, cert_file: a, key_file: b }`, /cannot combine/],
  ["tls { certs: [{ cert_file: a }] }", /expected 'certs'/],
  ['tls { min_version: "1.1" }', /min_version/],
  ["tls { ocsp_peer: true }", /"ocsp_peer" is not supported/],
  ["tls { ocsp_peer { verify: true } }", /"ocsp_peer" is not supported/],
  ["ocsp {}", /"ocsp" is not supported/],
  ["proxies { trusted: [{ key: nonsense }] }", /invalid proxy key/],
  ["proxies { trusted: [{}] }", /invalid proxy key/],
  ["proxies { trusted: key }", /not \[\]interface/],
  ["proxies { trust: [] }", /unknown field "trust"/],
  ["default_js_domain { A: hub }", /"A" does not exist/],
  ["default_js_domain { A: hub }\naccounts { A: { jetstream: enabled } }", /has JetStream/],
  ['default_js_domain { "$G": "a.b" }', /invalid domain/],
];

Deno.test("the settings of nats-server 2.14 are read, or refused by name", () => {
  for (const [text, read, expected] of ACCEPTED) {
    const outcome = outcomeOf(text);
    assert.deepEqual(typeof outcome === "string" ? outcome : read(outcome), expected, text);
  }
  for (const [text, reason] of REFUSED) assert.match(String(outcomeOf(text)), reason, text);
});
