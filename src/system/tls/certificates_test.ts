import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import {
  authority,
  certificatePath,
  clientIdentity,
  directoryUser,
  expiredAuthority,
  expiredIdentity,
  type Identity,
  oddAuthority,
  serverIdentity,
  shortIdentity,
  version1Identity,
} from "../../../tests/support/certificates.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import {
  certificatesIn,
  nativeAuthorities,
  pemChecks,
  refusalForHttps,
  refusalOfKeyPair,
  refusalOfPem,
} from "./certificates.ts";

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
  assert.match(fault({ certificate: junk, key })!, /^certificate file, line 1: x509: malformed certificate/);
  const locked = key.replaceAll("PRIVATE KEY", "ENCRYPTED PRIVATE KEY");
  const lockedTheOldWay = key.replace("KEY-----\n", "KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n");
  for (const key of [locked, lockedTheOldWay]) {
    assert.match(fault({ certificate, key })!, /encrypted with a passphrase/);
  }
  assert.equal(
    fault({ certificate, key: junk.replaceAll("CERTIFICATE", "PRIVATE KEY") }),
    "tls: failed to parse private key",
  );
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

Deno.test("a PEM file is used whole, or refused with the line and the cause", () => {
  const next = authority.split("\n").length;
  const block = (label: string, body = "AAAA") => `-----BEGIN ${label}-----\n${body}\n-----END ${label}-----\n`;
  const unusable = [
    [oddAuthority.slice(0, 200), /has no END line/],
    [oddAuthority.slice(0, 200) + "\n" + oddAuthority, /has no END line/],
    [oddAuthority.replace(/\n.{64}\n/, "\n"), /malformed certificate/],
    [oddAuthority.replace("MII", "M*I"), /not valid Base64/],
    [`  ${oddAuthority}`, /on a line of its own/],
    [oddAuthority.replace("-----BEGIN", "----BEGIN"), /on a line of its own/],
    ["-----END CERTIFICATE-----\n", /has no BEGIN line/],
    [block("X509 CRL"), /revocation lists are not supported/],
    [block("PKCS7"), /a PKCS7 block is not supported/],
    [block("TRUSTED CERTIFICATE"), /trust settings/],
  ] as const;
  for (const [rest, cause] of unusable) {
    const refusal = pemChecks.refusalOfCertificates(authority + rest) ?? "";
    assert.match(refusal, cause);
    assert.match(refusal, new RegExp(`^line ${next}: `));
    assert.match(fault({ ...serverIdentity, certificate: serverIdentity.certificate + rest }) ?? "", cause);
  }
  assert.match(pemChecks.refusalOfCertificates(authority.trim() + oddAuthority) ?? "", /on a line of its own/);
  assert.match(pemChecks.refusalOfCertificates(serverIdentity.key) ?? "", /no certificate/);
  const usable = `# ours\n${authority.replace(/^(?=.)/gm, "# ")}${authority}${serverIdentity.key}${
    block("EC PARAMETERS")
  }${oddAuthority}`;
  for (const text of [usable, usable.replaceAll("\n", "\r\n"), usable.trim()]) {
    assert.equal(pemChecks.refusalOfCertificates(text), undefined);
    assert.equal(certificatesIn(text).length, 2);
  }
});

Deno.test("the runtime's native TLS gets a certificate that is no authority only for the host that it names", () => {
  const subjects = (host: string) =>
    certificatesIn(nativeAuthorities(expiredAuthority + oddAuthority + serverIdentity.certificate, host).join(""))
      .map(({ subject }) => subject);
  assert.deepEqual(subjects("localhost"), ["CN=odd authority", "CN=server,OU=test"]);
  assert.deepEqual(subjects("elsewhere.test"), ["CN=odd authority"]);
});

Deno.test("the files of a port are checked as far as it has them", () => {
  const { certificate, key } = serverIdentity;
  for (const options of [{}, { certificate }, { key }, { certificate, key, authorities: authority }]) {
    assert.equal(refusalOfPem(options), undefined);
  }
  assert.equal(refusalOfPem({ authorities: key }), "CA file, it holds no certificate in PEM format");
  assert.equal(refusalOfPem({ certificate: key, key }), "tls: failed to find any PEM data in certificate input");
  assert.equal(refusalForHttps(certificate), undefined);
  assert.equal(refusalForHttps(version1Identity.certificate) !== undefined, isCurrentRuntime);
});

Deno.test("a subject has a short form only if it has uncommon attributes", () => {
  const [common, uncommon] = certificatesIn(clientIdentity.certificate + directoryUser);
  assert.equal(common!.shortSubject, undefined);
  assert.match(uncommon!.subject, /DC=/);
  assert.match(uncommon!.shortSubject!, /^CN=(?!.*DC=)/);
});
