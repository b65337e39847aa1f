/** Describes certificates, and checks whether the runtime can serve TLS with them. */
import type { CertificateFacts, PeerCertificate, TlsOptions } from "../../ports/network.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { nodeCrypto } from "../node_modules.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { keepingRecent } from "./recent.ts";
import type { Certificate } from "./x509/certificate.ts";
import { distinguishedName, isValidFor } from "./x509/names.ts";
import { pemOf, readPem } from "./x509/pem.ts";
import { faultOf, faultOfIssuer } from "./x509/rules.ts";

const LOOPBACK = "127.0.0.1";
/** Shorter RSA keys are refused by the runtime's TLS, on both sides. */
export const SHORTEST_RSA_KEY = 2_048;
const COMMON_ATTRIBUTES = ["C", "ST", "L", "O", "OU", "CN", "emailAddress"];

/** Returns the readable certificates of a PEM text. A system has about 150 authorities, which take 20 ms to parse. */
export const parsedCertificates: (pem: string) => readonly Certificate[] = keepingRecent(
  32,
  (pem) => readPem(pem).certificates,
);

/** Returns the names in a certificate. */
export function peerOf({ subjectParts, names: { dnsNames, emails, uris }, publicKey }: Certificate): PeerCertificate {
  const attributes = subjectParts.flat();
  const subject = distinguishedName(attributes);
  const shortSubject = distinguishedName(
    COMMON_ATTRIBUTES.flatMap((common) => attributes.filter(({ type }) => type === common)),
  );
  return {
    subject,
    ...shortSubject === subject ? {} : { shortSubject },
    ...{ subjectParts, dnsNames, emails, uris },
    keyDigest: nodeCrypto().createHash("sha256").update(publicKey).digest("hex"),
  };
}

/** Returns the certificates in a PEM text, skipping unreadable ones. */
export function certificatesIn(pem: string): readonly CertificateFacts[] {
  return readPem(pem).certificates.map((certificate) => ({
    ...peerOf(certificate),
    validFrom: nanosFromMillis(certificate.validFrom),
    validUntil: nanosFromMillis(certificate.validUntil),
  }));
}

/** The checks of PEM files that the configuration applies. */
export const pemChecks = { refusalOfCertificates, refusalOfKeyPair };

export function refusalOfPem({ authorities, certificate, key }: TlsOptions): string | undefined {
  const refusal = authorities === undefined ? undefined : refusalOfCertificates(authorities);
  if (refusal !== undefined) return `CA file, ${refusal}`;
  return certificate === undefined || key === undefined ? undefined : refusalOfKeyPair(certificate, key);
}

/** Returns why not all certificates of a PEM text can be used, if so. */
function refusalOfCertificates(pem: string): string | undefined {
  const { certificates, fault } = readPem(pem);
  return fault ?? (certificates.length === 0 ? "it holds no certificate in PEM format" : undefined);
}

/**
 * Returns the authorities for the runtime's native TLS, which lets each of them sign whatever its flags, purposes and dates. A
 * certificate that is no authority remains only if it is for `host`, since its holder may be that server anyway.
 */
export function nativeAuthorities(authorities: string, host: string): string[] {
  const now = Date.now();
  return parsedCertificates(authorities).filter((each) =>
    faultOf(each, "server", now) === undefined && (faultOfIssuer(each, []) === undefined || isValidFor(each, host))
  ).map(pemOf);
}

export const VERSION_1_FOR_HTTPS = "the certificate is of X.509 version 1, and HTTPS needs version 3";

/** Returns why the runtime's web server would refuse a PEM certificate that the other ports can use. */
export function refusalForHttps(certificate: string): string | undefined {
  // An older runtime refuses such a certificate on every port.
  return isCurrentRuntime && readPem(certificate).certificates[0]?.version === 1 ? VERSION_1_FOR_HTTPS : undefined;
}

/** Returns why a PEM certificate and key cannot be used for TLS, with Go's text where it has one. */
export function refusalOfKeyPair(certificate: string, key: string): string | undefined {
  const { certificates: [shown], fault } = readPem(certificate);
  if (fault !== undefined) return `certificate file, ${fault}`;
  if (shown === undefined) return "tls: failed to find any PEM data in certificate input";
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
  if (/BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4, *ENCRYPTED/.test(key)) {
    return 'the private key is encrypted with a passphrase: decrypt it with "openssl pkey -in <file> -out <new file>"';
  }
  const kept = attempt(() => nodeCrypto().createPrivateKey(key));
  if (kept === undefined) return "tls: failed to parse private key";
  const publicKey = attempt(() => nodeCrypto().createPublicKey(kept).export({ type: "spki", format: "der" }));
  if (publicKey?.equals(shown.publicKey) === false) return "tls: private key does not match public key";
  const { modulusLength = Infinity } = kept.asymmetricKeyDetails ?? {};
  if (modulusLength < SHORTEST_RSA_KEY) {
    return `the RSA key has ${modulusLength} bits, and this server needs ${SHORTEST_RSA_KEY}: make a new one`;
  }
  // `node:tls` can serve such a certificate.
  return isCurrentRuntime && shown.version === 1 ? undefined : refusal;
}

function attempt<T>(make: () => T): T | undefined {
  try {
    return make();
  } catch {
    return undefined;
  }
}
