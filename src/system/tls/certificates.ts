/** Parses certificates, and checks whether the runtime can serve TLS with them. */
import { subjectAttributes } from "./certificate_subject.ts";
import type { Buffer } from "node:buffer";
import type { KeyObject, X509Certificate } from "node:crypto";
import type { CertificateFacts, PeerCertificate } from "../../ports/network.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { attributesOnLines, distinguishedName, type SubjectAttribute, subjectNames } from "./certificate_names.ts";
import { certificateParts, childrenOf } from "./der.ts";
import { nodeCrypto } from "../node_modules.ts";
import { isCurrentRuntime } from "../runtime_version.ts";

const LOOPBACK = "127.0.0.1";
/** Shorter RSA keys are refused by the runtime's TLS, on both sides. */
export const SHORTEST_RSA_KEY = 2_048;
export const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Returns the names in a certificate. */
export function peerOf(certificate: X509Certificate): PeerCertificate {
  const shortSubject = distinguishedName(attributesOf(certificate));
  // Older runtimes do not give a certificate's bytes.
  const subject = isCurrentRuntime ? distinguishedName(subjectAttributes(certificate.raw)) : shortSubject;
  return {
    subject,
    ...shortSubject === subject ? {} : { shortSubject },
    ...subjectNames(certificate.subjectAltName ?? ""),
    keyDigest: nodeCrypto().createHash("sha256").update(publicKeyBytes(certificate.publicKey)).digest("hex"),
  };
}

/**
 * Older runtimes give the subject only as lines, where a value with a line break looks like two attributes, and no
 * alternative names. There the result is used for messages only, because such a runtime cannot verify clients.
 */
function attributesOf(certificate: X509Certificate): Iterable<SubjectAttribute> {
  if (!isCurrentRuntime) return attributesOnLines(certificate.subject);
  return Object.entries(certificate.toLegacyObject().subject as unknown as Record<string, string | string[]>);
}

function publicKeyBytes(key: KeyObject): Buffer {
  return key.export({ type: "spki", format: "der" });
}

/** Returns the certificates in a PEM text, skipping unreadable ones. */
export function certificatesIn(pem: string): readonly CertificateFacts[] {
  const facts: CertificateFacts[] = [];
  for (const [part] of pem.matchAll(PEM_CERTIFICATE)) {
    const certificate = attempt(() => new (nodeCrypto().X509Certificate)(part));
    if (certificate === undefined) continue;
    facts.push({
      ...peerOf(certificate),
      validFrom: nanosFromMillis(Date.parse(certificate.validFrom)),
      validUntil: nanosFromMillis(Date.parse(certificate.validTo)),
    });
  }
  return facts;
}

/** Returns the X.509 version: 3, or 1 for a certificate without extensions from an old tool. */
export function versionOf(raw: Uint8Array): number {
  const [number] = childrenOf(certificateParts(raw).version);
  return (number?.content[0] ?? 0) + 1;
}

export const VERSION_1_FOR_HTTPS = "the certificate is of X.509 version 1, and HTTPS needs version 3";

/** Returns why the runtime's web server would refuse a PEM certificate that the other ports can use. */
export function refusalForHttps(certificate: string): string | undefined {
  // An older runtime refuses such a certificate on every port.
  if (!isCurrentRuntime) return undefined;
  const shown = attempt(() => new (nodeCrypto().X509Certificate)(certificate));
  return shown !== undefined && versionOf(shown.raw) === 1 ? VERSION_1_FOR_HTTPS : undefined;
}

/** Returns why a PEM certificate and key cannot be used for TLS, with Go's text where it has one. */
export function refusalOfKeyPair(certificate: string, key: string): string | undefined {
  let refusal: string;
  try {
    Deno.listenTls({ hostname: LOOPBACK, port: 0, cert: certificate, key }).close();
    return undefined;
  } catch (error) {
    // The pair is not at fault: this machine does not allow listening here.
    if (error instanceof Deno.errors.AddrNotAvailable || error instanceof Deno.errors.PermissionDenied) {
      return undefined;
    }
    refusal = (error as Error).message;
  }
  const shown = attempt(() => new (nodeCrypto().X509Certificate)(certificate));
  if (shown === undefined) return "x509: malformed certificate";
  const kept = attempt(() => nodeCrypto().createPrivateKey(key));
  if (kept === undefined) return "tls: failed to parse private key";
  if (!publicKeyBytes(shown.publicKey).equals(publicKeyBytes(nodeCrypto().createPublicKey(kept)))) {
    return "tls: private key does not match public key";
  }
  const { modulusLength = Infinity } = kept.asymmetricKeyDetails ?? {};
  if (modulusLength < SHORTEST_RSA_KEY) {
    return `the RSA key has ${modulusLength} bits, and this server needs ${SHORTEST_RSA_KEY}: make a new one`;
  }
  // `node:tls` can serve such a certificate.
  return isCurrentRuntime && versionOf(shown.raw) === 1 ? undefined : refusal;
}

function attempt<T>(make: () => T): T | undefined {
  try {
    return make();
  } catch {
    return undefined;
  }
}
