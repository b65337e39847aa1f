import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import fc from "fast-check";
import {
  authority,
  chainAuthority,
  chainedIdentity,
  serverIdentity,
  version1Identity,
} from "../../../tests/support/certificates.ts";
import { alternativeNames, authorityFlag, dnsName, encoded } from "../../../tests/support/made_certificates.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { parsedCertificates, peerOf } from "./certificates.ts";
import { acceptedClient, acceptedServer, serverCheck } from "./peer_checks.ts";
import { ownChain } from "./server_sockets.ts";
import { pemOf } from "./x509/pem.ts";

const ignore = !isCurrentRuntime;

Deno.test("a trusted key counts only in a certificate for which the runtime checks the signature", { ignore }, () => {
  const own = parsedCertificates(serverIdentity.certificate)[0]!;
  const trusts = (raw: Uint8Array, { keyDigest } = peerOf(own)) =>
    !("reason" in acceptedServer([raw], [], { authorities: "", trustedKeys: [keyDigest] }));
  assert.equal(trusts(own.raw), true);
  assert.equal(trusts(own.raw, { ...peerOf(own), keyDigest: "00" }), false);
  const old = parsedCertificates(version1Identity.certificate)[0]!;
  assert.equal(trusts(old.raw, peerOf(old)), false);
  assert.equal(trusts(Buffer.from(own.raw).fill(3, 12, 13)), false, "version 4");
  assert.equal(trusts(Buffer.concat([own.raw, Buffer.alloc(2)])), false, "trailing bytes");
  const surplus = Buffer.concat([own.raw, Buffer.of(5, 0)]);
  surplus.writeUint16BE(surplus.length - 4, 2);
  assert.equal(trusts(surplus), false, "a further field, which only the runtime rejects");
});

Deno.test("no changed byte in a chain throws, or leaves it trusted", { ignore }, () => {
  const chain = parsedCertificates(chainedIdentity.certificate).map(({ raw }) => raw);
  const isTrusted = (presented: Uint8Array[]) =>
    !("reason" in acceptedClient(presented, { authorities: chainAuthority }));
  assert.equal(isTrusted(chain), true);
  fc.assert(
    fc.property(fc.nat(1), fc.nat(2_000), fc.integer({ min: 1, max: 255 }), (index, at, bits) => {
      const changed = chain.map((raw) => raw.slice());
      changed[index]![at % changed[index]!.length]! ^= bits;
      assert.equal(isTrusted(changed), false);
    }),
    { seed: 1, numRuns: 1_000 },
  );
});

Deno.test("a server presents its certificate file, and from the CA file only its own intermediates", { ignore }, () => {
  const [own, intermediate] = parsedCertificates(chainedIdentity.certificate).map(pemOf) as [string, string];
  const authorities = authority + chainAuthority + intermediate + serverIdentity.certificate;
  assert.equal(ownChain(own, authorities), own + intermediate);
  assert.equal(ownChain(own + intermediate, authorities), own + intermediate);
  assert.equal(ownChain(own, authority + chainAuthority), own);
});

Deno.test("a server with another name is refused with the names that it has", { ignore }, () => {
  const reasonFor = (host: string, ...names: Uint8Array[]) => {
    const raw = encoded("a", { extensions: [alternativeNames(...names)] });
    const verdict = acceptedServer([raw], [host], { authorities: "" });
    return "reason" in verdict ? verdict.reason.replace("Hostname/IP does not match certificate's altnames: ", "") : "";
  };
  assert.equal(reasonFor("b", dnsName("a\n")), "Host: b. is not in the cert's altnames: DNS:a?");
  assert.equal(reasonFor("10.0.0.1", dnsName("a")), "IP: 10.0.0.1 is not in the cert's list: DNS:a");
  assert.equal(reasonFor("a"), "the common name does not count: make a certificate with subjectAltName=DNS:a");
});

Deno.test("a library's check follows the linked certificates, and returns its error", { ignore }, () => {
  const extensions = [authorityFlag()];
  const own = { raw: encoded("own", { issuer: "middle" }) };
  const issuer = { raw: encoded("middle", { issuer: "root", extensions }) };
  const peer = { ...own, issuerCertificate: Object.assign(issuer, { issuerCertificate: issuer }) };
  const root = pemOf({ raw: encoded("root", { extensions }) });
  const codeOf = (checksName: boolean, shown: object) =>
    (serverCheck(root, checksName)("elsewhere.test", shown) as { code?: string } | undefined)?.code;
  assert.deepEqual([codeOf(false, peer), codeOf(true, peer), codeOf(false, own), codeOf(false, {})], [
    undefined,
    "ERR_TLS_CERT_ALTNAME_INVALID",
    "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
    "CERT_REJECTED",
  ]);
});
