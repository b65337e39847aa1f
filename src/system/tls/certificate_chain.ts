/** Finds the certification path of a peer's certificate, and checks each signature on it. */
import { constants, createHash, createVerify, type KeyObject, verify, X509Certificate } from "node:crypto";
import type tls from "node:tls";
import { PEM_CERTIFICATE } from "./certificates.ts";
import { certificateParts } from "./der.ts";

/** The limit on the certificates that are taken from a peer. */
const MAX_PRESENTED = 10;
/** The hashes that the runtime's TLS accepts, with their sizes. */
const HASHES = [["sha256", 32], ["sha384", 48], ["sha512", 64]] as const;

export type Presented = Partial<tls.DetailedPeerCertificate>;

/** A system has about 150 authorities, which take 20 ms to parse. */
let lastRoots = { authorities: "", roots: [] as readonly X509Certificate[] };

/**
 * Returns the shortest path from the peer's certificate to one of `authorities`, in PEM; `undefined` if there is none.
 * A peer may present any certificates beside its own.
 */
export function verifiedChain(peer: Presented, authorities: string): readonly string[] | undefined {
  const [own, ...presented] = certificatesOf(peer);
  if (own === undefined) return undefined;
  const roots = rootsIn(authorities).filter(isValidNow);
  const unused = new Set([...roots, ...presented.filter(mayIssue)]);
  const paths = [{ last: own, chain: [own] }];
  for (const { last, chain } of paths) {
    if (roots.some(({ raw }) => raw.equals(last.raw))) return chain.map((certificate) => certificate.toString());
    for (const issuer of unused) {
      if (!isIssuedBy(last, issuer)) continue;
      unused.delete(issuer);
      paths.push({ last: issuer, chain: [...chain, issuer] });
    }
  }
  return undefined;
}

/** The runtime trusts an authority whatever its dates. */
export function hasInvalidAuthority(authorities: string): boolean {
  return !rootsIn(authorities).every(isValidNow);
}

function rootsIn(authorities: string): readonly X509Certificate[] {
  if (lastRoots.authorities !== authorities) {
    lastRoots = { authorities, roots: [...authorities.matchAll(PEM_CERTIFICATE)].flatMap(([pem]) => parsed(pem)) };
  }
  return lastRoots.roots;
}

/** Returns none if the peer's own certificate is unreadable, so that no other takes its place. */
function certificatesOf(peer: Presented): X509Certificate[] {
  const found: X509Certificate[] = [];
  let next: Presented | undefined = peer;
  // A self-signed certificate is its own issuer, so only the limit ends this loop.
  for (let count = 0; next?.raw !== undefined && count < MAX_PRESENTED; count++, next = next.issuerCertificate) {
    found.push(...parsed(next.raw));
    if (found.length === 0) break;
  }
  return found;
}

function mayIssue(certificate: X509Certificate): boolean {
  return certificate.ca && isValidNow(certificate);
}

function isValidNow({ validFromDate, validToDate }: X509Certificate): boolean {
  return validFromDate.getTime() <= Date.now() && Date.now() <= validToDate.getTime();
}

/** The runtime throws for a key of a type that it does not support. */
function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  try {
    if (!certificate.checkIssued(issuer)) return false;
    const { signed, signature } = certificateParts(certificate.raw);
    if (signed === undefined || signature === undefined) return false;
    // The first byte of a bit string counts its unused bits.
    return isSignature(signature.content.subarray(1), signed.bytes, issuer.publicKey);
  } catch {
    return false;
  }
}

/** `X509Certificate.verify` knows neither RSA-PSS nor P-521, which the runtime's TLS accepts. */
function isSignature(signature: Uint8Array, signed: Uint8Array, key: KeyObject): boolean {
  if (key.asymmetricKeyType === "ed25519") return verify(null, signed, key, signature);
  const padding = constants.RSA_PKCS1_PSS_PADDING;
  return HASHES.some(([hash, saltLength]) =>
    verify(hash, signed, key, signature) ||
    key.asymmetricKeyType !== "ec" && verify(hash, signed, { key, padding, saltLength }, signature)
  ) || key.asymmetricKeyType === "ec" && isSignatureOfShortHash(signature, signed, key);
}

/** The runtime refuses SHA-256 with P-521 as too short. With leading zeros the hash is the same number. */
function isSignatureOfShortHash(signature: Uint8Array, signed: Uint8Array, key: KeyObject): boolean {
  if (!["secp521r1", "p521", "P-521"].includes(key.asymmetricKeyDetails?.namedCurve ?? "")) return false;
  const padded = new Uint8Array(64);
  padded.set(createHash("sha256").update(signed).digest(), 32);
  return Object.assign(createVerify("sha512"), { hash: { digest: () => padded } }).verify(key, signature);
}

function parsed(certificate: string | Uint8Array): X509Certificate[] {
  try {
    return [new X509Certificate(certificate)];
  } catch {
    return [];
  }
}
