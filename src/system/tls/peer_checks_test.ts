import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { serverIdentity, version1Identity } from "../../../tests/support/certificates.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { peerOf } from "./certificates.ts";
import { hasTrustedKey } from "./peer_checks.ts";

Deno.test("a trusted key counts only in a certificate for which the runtime checks the signature", {
  ignore: !isCurrentRuntime,
}, () => {
  const trusts = (bytes: string | Uint8Array) => {
    const certificate = new X509Certificate(bytes);
    return hasTrustedKey(certificate, [peerOf(certificate).keyDigest]);
  };
  const { raw } = new X509Certificate(serverIdentity.certificate);
  assert.equal(trusts(raw), true);
  assert.equal(hasTrustedKey(new X509Certificate(raw), ["00"]), false);
  assert.equal(trusts(version1Identity.certificate), false);
  assert.equal(trusts(Buffer.from(raw).fill(3, 12, 13)), false, "version 4");
  assert.equal(trusts(Buffer.concat([raw, Buffer.alloc(2)])), false, "trailing bytes");
});
