import assert from "node:assert/strict";
import { authority, clientIdentity, serverIdentity } from "../../../tests/support/certificates.ts";
import { makeCredentials, makeUserKey } from "../../../tests/support/nats/nats_credentials.ts";
import { NetworkFailed } from "../../ports/network.ts";
import { connectFailure } from "./errors.ts";
import { type ClientBusOptions, linkOf } from "./client_bus_options.ts";

function link(options: Partial<ClientBusOptions>) {
  return linkOf({ servers: ["nats://localhost:4222"], name: "n", ...options });
}

/** Returns the credentials that CONNECT would have for the `nth` server that is tried. */
function credentials(options: Partial<ClientBusOptions>, nth = 1, nonce?: string): Record<string, string> {
  const { connection, servers } = link(options);
  for (let i = 0; i < nth; i++) servers.selectServer();
  const authenticator = connection.authenticator as unknown as (nonce?: string) => Record<string, string>;
  return authenticator(nonce);
}

Deno.test("linkOf() demands TLS of all servers when one URL does", () => {
  assert.deepEqual(link({ servers: ["nats://a:1", "tls://b:2"] }).tls, {});
  assert.equal(link({}).tls, undefined);
  assert.throws(() => link({ servers: [] }), { code: "BAD_URL" });
});

Deno.test("linkOf() prefers the credentials in the dialed server's URL", () => {
  const servers = ["nats://u:p%40@A:1", "nats://t0ken@b:2", "nats://me:@c:3", "nats://d:4"];
  const options = { servers, user: "me", password: "mine" };
  assert.deepEqual(credentials(options, 1), { user: "u", pass: "p@" });
  assert.deepEqual(credentials(options, 2), { auth_token: "t0ken" });
  assert.deepEqual(credentials(options, 3), { user: "me", pass: "" });
  assert.deepEqual(credentials(options, 4), { user: "me", pass: "mine" });
  assert.deepEqual(credentials({ token: "t" }), { auth_token: "t" });
  assert.deepEqual(credentials({}), {});
  const { seed } = makeUserKey();
  assert.deepEqual(credentials({ ...options, nkeySeed: seed }, 1, "challenge"), { user: "u", pass: "p@" });
});

Deno.test("linkOf() signs the nonce with the nkey, or with the key and JWT of a credentials file", () => {
  const { seed, publicKey } = makeUserKey();
  const nkey = credentials({ nkeySeed: seed }, undefined, "challenge");
  assert.equal(nkey["nkey"], publicKey);
  assert.ok(nkey["sig"]!.length > 80);
  const file = makeCredentials().credentials;
  const creds = credentials({ credentials: file.replaceAll("\n", "\r\n") }, undefined, "challenge");
  assert.ok(file.includes(creds["jwt"]!) && creds["sig"]!.length > 80);
});

Deno.test("linkOf() refuses invalid keys, credentials and certificates before dialing", () => {
  const bad: [Partial<ClientBusOptions>, RegExp][] = [
    [{ nkeySeed: "" }, /^nats: no nkey seed found$/],
    [{ nkeySeed: "SUAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA" }, /^nats: invalid nkey seed: /],
    [{ nkeySeed: "SAAHPQF3GOP4IP5SHKHCNBOHD5TMGSW4QQL6RTZAPEEYOQ2NRBIAKCCLQA" }, /nkey|seed/],
    [{ credentials: "nothing" }, /no user JWT found/],
    [{ credentials: "-----BEGIN NATS USER JWT-----\nabc\n------END NATS USER JWT------\n" }, /no nkey seed found/],
    [{ tls: { authorities: "nonsense" } }, /^nats: failed to parse root certificate: tls: failed to find any PEM data/],
    [{ tls: { certificate: clientIdentity.certificate } }, /^nats: error loading client certificate: .*key input$/],
    [{ tls: { key: clientIdentity.key } }, /^nats: error loading client certificate: .*certificate input$/],
    [
      { tls: { certificate: clientIdentity.certificate, key: serverIdentity.key } },
      /private key does not match public key$/,
    ],
  ];
  for (const [options, message] of bad) {
    assert.throws(() => link(options), { name: "NatsFailed", code: "BAD_CREDENTIALS", message });
  }
  assert.deepEqual(link({ tls: { authorities: authority, ...clientIdentity } }).tls, {
    authorities: authority,
    ...clientIdentity,
  });
});

Deno.test("connectFailure() uses the Go client's error texts", () => {
  const tls = (code: string, text: string) => new NetworkFailed(code, `TLS handshake error: ${text}`);
  const cases: [unknown, string, string][] = [
    [new NetworkFailed("ECONNREFUSED", "x"), "NO_SERVERS", "nats: no servers available for connection"],
    [new NetworkFailed("ETIMEDOUT", "x"), "TIMEOUT", "nats: timeout"],
    [new Error("'Authorization Violation'"), "AUTHORIZATION", "nats: Authorization Violation"],
    [new Error("User Authentication Expired"), "AUTHORIZATION", "nats: authentication expired"],
    [new Error("maximum connections exceeded"), "OTHER", "nats: maximum connections exceeded"],
    [tls("SELF_SIGNED_CERT_IN_CHAIN", "x"), "CERTIFICATE", "x509: certificate signed by unknown authority"],
    [tls("CERT_HAS_EXPIRED", "x"), "CERTIFICATE", "x509: certificate has expired or is not yet valid"],
    [
      tls("ERR_TLS_CERT_ALTNAME_INVALID", "Host: o. is not in the cert's altnames: DNS:a, DNS:b, IP Address:1.2.3.4"),
      "CERTIFICATE",
      "x509: certificate is valid for a, b, not o",
    ],
    [
      tls("ERR_TLS_CERT_ALTNAME_INVALID", "IP: 127.0.0.1 is not in the cert's list: 10.0.0.1"),
      "CERTIFICATE",
      "x509: cannot validate certificate for 127.0.0.1 because it doesn't contain any IP SANs",
    ],
    [tls("", "received fatal alert: CertificateRequired"), "CERTIFICATE", "remote error: tls: certificate required"],
  ];
  for (const [cause, code, message] of cases) {
    const failure = connectFailure(cause);
    assert.deepEqual([failure.code, failure.message, failure.cause], [code, message, cause]);
  }
});
