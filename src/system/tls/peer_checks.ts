/**
 * The checks of a peer's certificate that `node:tls` omits. The runtime cannot parse certificates of X.509 version 1,
 * and some malformed ones. As a client it then compares only the issuers' names, and on both sides it does not check
 * that the peer has the private key.
 */
import type { X509Certificate } from "node:crypto";
import tls from "node:tls";
import { type Presented, verifiedChain } from "./certificate_chain.ts";
import { peerOf, versionOf } from "./certificates.ts";
import { certificateParts } from "./der.ts";
import { selfSignedIdentity } from "./self_signed.ts";

/** Returns why a server is refused although the runtime has accepted it. Without `authorities`, the runtime's apply. */
export function refusalOfServer(peer: Presented, authorities: string | undefined): Error | undefined {
  const refusal = (reason: string) => Object.assign(new Error(reason), { code: "CERT_SIGNATURE_FAILURE" });
  if (peer.raw === undefined) return refusal("the server has shown no certificate");
  const version = versionOf(peer.raw);
  if (version !== 3) return refusal(`the server's certificate is of X.509 version ${version}: make one of version 3`);
  if (verifiedChain(peer, authorities ?? runtimeAuthorities()) !== undefined) return undefined;
  return refusal("no trusted authority has signed the server's certificate, or that authority has expired");
}

/** Whether the peer has proved that it has one of the keys with these digests. */
export function hasTrustedKey(certificate: X509Certificate, digests: readonly string[]): boolean {
  return digests.includes(peerOf(certificate).keyDigest) && isKeyProved(certificate);
}

let otherKey: string | undefined;

/** Whether the runtime has checked the handshake's signature, which it does if it can parse the certificate and its key. */
export function isKeyProved(certificate: X509Certificate): boolean {
  const { publicKey } = certificateParts(certificate.raw);
  if (publicKey === undefined) return false;
  if (!certificate.publicKey.export({ type: "spki", format: "der" }).equals(publicKey.bytes)) return false;
  try {
    // This is the only call that reports whether the runtime's parser accepts a certificate. It opens no connection.
    Deno.createHttpClient({ cert: certificate.toString(), key: otherKey ??= selfSignedIdentity().key }).close();
    return false;
  } catch (error) {
    return (error as Error).message.includes("KeyMismatch");
  }
}

function runtimeAuthorities(): string {
  const file = Deno.env.get("DENO_CERT");
  const lists = [tls.getCACertificates("default"), tls.getCACertificates("system")];
  return [...lists.flat(), file ? Deno.readTextFileSync(file) : ""].join("\n");
}

/** Returns a `checkServerIdentity` for libraries that use `node:tls` themselves. */
export function serverCheck(
  authorities: string | undefined,
  checksName: boolean,
): (host: string, certificate: object) => Error | undefined {
  return (host, certificate) =>
    refusalOfServer(certificate, authorities) ??
      (checksName ? tls.checkServerIdentity(host, certificate as tls.PeerCertificate) : undefined);
}
