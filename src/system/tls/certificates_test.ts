import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  authority,
  certificatePath,
  clientIdentity,
  expiredIdentity,
  type Identity,
  oddAuthority,
  serverIdentity,
  shortIdentity,
  version1Identity,
} from "../../../tests/support/certificates.ts";
import { certificatesIn, refusalOfKeyPair } from "./certificates.ts";

const fault = ({ certificate, key }: Identity) => refusalOfKeyPair(certificate, key);

Deno.test("a usable key and certificate have no fault, whether or not clients would trust them", () => {
  for (const identity of [serverIdentity, clientIdentity, version1Identity, expiredIdentity]) {
    assert.equal(fault(identity), undefined);
  }
});

Deno.test("each reason why a key pair is unusable has its own text", () => {
  const { certificate, key } = serverIdentity;
  assert.equal(fault({ certificate, key: clientIdentity.key }), "tls: private key does not match public key");
  assert.equal(fault({ ...version1Identity, key }), "tls: private key does not match public key");
  assert.match(fault(shortIdentity)!, /^the RSA key has 1024 bits, and this server needs 2048/);
  const junk = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  assert.equal(fault({ certificate: junk, key }), "x509: malformed certificate");
  const locked = key.replaceAll("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
  assert.equal(fault({ certificate, key: locked }), "tls: failed to parse private key");
});

Deno.test("all certificates of a file are read, with names and dates", () => {
  const text = `${
    readFileSync(certificatePath("client.pem"), "utf8")
  }noise\n${expiredIdentity.certificate}${oddAuthority}`;
  const found = certificatesIn(text);
  assert.deepEqual(found.map(({ subject }) => subject), ["CN=client,OU=test", "CN=odd", "CN=odd authority"]);
  assert.deepEqual(found[0]!.dnsNames, ["client.test"]);
  const [, { validFrom, validUntil }] = found as [unknown, { validFrom: bigint; validUntil: bigint }];
  const day = (time: bigint) => new Date(Number(time / 1_000_000n)).toISOString();
  assert.deepEqual([validFrom, validUntil].map(day), ["2020-01-01T00:00:00.000Z", "2021-01-01T00:00:00.000Z"]);
  assert.deepEqual(certificatesIn(`nothing ${authority.slice(0, 60)}`), []);
});
