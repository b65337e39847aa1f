/** Checks the signature of a certificate, with the algorithms that Go accepts. SHA-1 and MD5 are not among them. */
import { Buffer } from "node:buffer";
import { constants, createHash, createPublicKey, createVerify, type KeyObject, verify } from "node:crypto";
import { keepingRecent } from "../recent.ts";
import type { Certificate } from "./certificate.ts";
import { childrenOf, identifierOf } from "./der.ts";

const PSS = "1.2.840.113549.1.1.10";
const ALGORITHMS: ReadonlyMap<string, readonly [keyType: string, hash: string | null]> = new Map([
  ["1.2.840.113549.1.1.11", ["rsa", "sha256"]],
  ["1.2.840.113549.1.1.12", ["rsa", "sha384"]],
  ["1.2.840.113549.1.1.13", ["rsa", "sha512"]],
  ["1.2.840.10045.4.3.2", ["ec", "sha256"]],
  ["1.2.840.10045.4.3.3", ["ec", "sha384"]],
  ["1.2.840.10045.4.3.4", ["ec", "sha512"]],
  ["1.3.101.112", ["ed25519", null]],
  [PSS, ["rsa", null]],
]);
/** The salt is as long as the hash. */
const PSS_HASHES = [["sha256", 32], ["sha384", 48], ["sha512", 64]] as const;
/** The upper limit is that of Go's TLS, and bounds the time of one check. */
const RSA_BITS = { least: 1_024, most: 8_192 };

export function hasAcceptedAlgorithm({ algorithm }: Certificate): boolean {
  try {
    return ALGORITHMS.has(identifierOf(childrenOf(algorithm)[0]));
  } catch {
    return false;
  }
}

export function isSignedBy(certificate: Certificate, issuer: Certificate): boolean {
  const digest = createHash("sha256").update(certificate.raw).update(issuer.publicKey).digest("base64");
  return recentVerdict(digest, certificate, issuer);
}

/** Resumed sessions, intermediate authorities and the paths of one search repeat the same checks. */
const recentVerdict = keepingRecent(2_048, (_digest, certificate: Certificate, issuer: Certificate): boolean => {
  try {
    return isSignedWith(certificate, keyOf(issuer));
  } catch {
    // The runtime throws for a key or a signature that it cannot read.
    return false;
  }
});

export function keyOf({ publicKey }: Certificate): KeyObject {
  return createPublicKey({ key: Buffer.from(publicKey), type: "spki", format: "der" });
}

function isSignedWith({ algorithm, signed, signature }: Certificate, key: KeyObject): boolean {
  const identifier = identifierOf(childrenOf(algorithm)[0]);
  const [keyType, hash = null] = ALGORITHMS.get(identifier) ?? [];
  if (keyType === undefined || key.asymmetricKeyType !== keyType) return false;
  const { modulusLength: bits = RSA_BITS.least, namedCurve = "" } = key.asymmetricKeyDetails ?? {};
  if (bits < RSA_BITS.least || bits > RSA_BITS.most) return false;
  if (identifier === PSS) {
    const padding = constants.RSA_PKCS1_PSS_PADDING;
    return PSS_HASHES.some(([hash, saltLength]) => verify(hash, signed, { key, padding, saltLength }, signature));
  }
  if (hash === "sha256" && namedCurve.includes("521")) return isSignatureOfShortHash(signature, signed, key);
  return verify(hash, signed, key, signature);
}

/**
 * The runtime refuses SHA-256 with P-521 as too short, although OpenSSL signs so by default. With leading zeros the hash
 * is the same number.
 */
function isSignatureOfShortHash(signature: Uint8Array, signed: Uint8Array, key: KeyObject): boolean {
  const padded = new Uint8Array(64);
  padded.set(createHash("sha256").update(signed).digest(), 32);
  return Object.assign(createVerify("sha512"), { hash: { digest: () => padded } }).verify(key, signature);
}
