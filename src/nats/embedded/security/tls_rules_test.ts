import assert from "node:assert/strict";
import type { TlsInfo } from "../../../ports/network.ts";
import { refusalOfTls } from "./tls_rules.ts";

const peer = { subject: "CN=x", dnsNames: [], emails: [], uris: [], keyDigest: "ab" };
const session = (version: string, cipher: string): TlsInfo => ({ version, cipher });

Deno.test("refusalOfTls: only pinned keys pass, and no peer without a certificate", () => {
  const rules = { pinnedCerts: ["ab", "cd"] };
  assert.equal(refusalOfTls({ ...session("TLSv1.3", ""), peer }, rules), undefined);
  assert.match(
    refusalOfTls({ ...session("TLSv1.3", ""), peer: { ...peer, keyDigest: "ee" } }, rules)!,
    /ee is not pinned/,
  );
  assert.match(refusalOfTls(session("TLSv1.3", ""), rules)!, /no certificate/);
  assert.match(refusalOfTls(undefined, rules)!, /no certificate/);
  assert.equal(refusalOfTls(session("TLSv1.3", ""), {}), undefined);
});

Deno.test("refusalOfTls: a list of suites applies to TLS 1.2", () => {
  const rules = { cipherSuites: ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305"] };
  const fault = (version: string, cipher: string) => refusalOfTls(session(version, cipher), rules);
  assert.equal(fault("TLSv1.2", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"), undefined);
  assert.equal(fault("TLSv1.2", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"), undefined);
  assert.match(fault("TLSv1.2", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")!, /AES_128_GCM_SHA256 is not listed/);
  assert.equal(fault("TLSv1.3", "TLS_AES_128_GCM_SHA256"), undefined);
});

Deno.test("a minimum version of 1.3 refuses a session of 1.2", () => {
  assert.equal(refusalOfTls({ version: "TLSv1.3", cipher: "" }, { needsTls13: true }), undefined);
  assert.match(refusalOfTls({ version: "TLSv1.2", cipher: "" }, { needsTls13: true }) ?? "", /TLS 1.3/);
});
