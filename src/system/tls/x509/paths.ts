/**
 * Decides whether authorities vouch for a certificate. Invariant: the verdict is that of Go's `crypto/x509`, and depends
 * only on the arguments. `tests/differential/certificates/` compares the two.
 */
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Certificate } from "./certificate.ts";
import { forbiddenName } from "./name_constraints.ts";
import { quotedSubject } from "./names.ts";
import { hasValidPolicies } from "./policies.ts";
import { hasAcceptedAlgorithm, isSignedBy } from "./signatures.ts";

/** The peer's role in the handshake. */
export type Role = "client" | "server";

export interface PathRequest {
  readonly own: Certificate;
  /** The other certificates that the peer has presented, in any order. */
  readonly presented: readonly Certificate[];
  readonly trusted: readonly Certificate[];
  readonly role: Role;
  readonly now: Millis;
}

/** `code` is the one that `node:tls` has for the fault. */
export interface Refusal {
  readonly code: string;
  readonly reason: string;
}

/** From the peer's certificate to a trusted one. */
export type Path = readonly Certificate[];

const PURPOSES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_PURPOSE = "2.5.29.37.0";
/** The limit on the issuers that one search tries. Go has 100, but the checks here block all other connections. */
const MAX_CANDIDATES = 32;

/** Returns the shortest valid path, or the first fault that the search has met. */
export function findPath({ own, presented, trusted, role, now }: PathRequest): Path | Refusal {
  const named = (certificate: Certificate) =>
    certificate === own
      ? `the ${role}'s certificate ${quotedSubject(own)}`
      : `the authority ${quotedSubject(certificate)} of the ${role}'s certificate ${quotedSubject(own)}`;
  const refusalOf = (path: Path): Refusal | undefined => {
    const last = path.at(-1) ?? own;
    const fault = faultOf(last, role, now) ?? (last === own ? undefined : faultOfIssuer(last, path.slice(0, -1)));
    return fault && { code: fault.code, reason: `${named(last)} ${fault.reason}` };
  };
  let refusal = refusalOf([own]);
  if (refusal !== undefined) return refusal;
  if (trusted.some(({ subject, raw }) => subject === own.subject && latin1(raw) === latin1(own.raw))) return [own];
  // An authority of version 1 cannot state that it is one, so only the operator can name it.
  const issuers = [...trusted, ...presented.filter(({ version }) => version === 3)];
  const paths: Path[] = [[own]];
  let budget = MAX_CANDIDATES;
  for (const path of paths) {
    const last = path.at(-1) ?? own;
    if (!hasAcceptedAlgorithm(last)) {
      const reason = `${named(last)} is signed with SHA-1 or another insecure algorithm: sign it with SHA-256`;
      refusal ??= { code: "CERT_SIGNATURE_FAILURE", reason };
      continue;
    }
    for (const issuer of candidates(issuers, last)) {
      if (path.some((each) => isSameEntity(each, issuer)) || budget-- <= 0 || !isSignedBy(last, issuer)) continue;
      const longer = [...path, issuer];
      const fault = refusalOf(longer);
      if (fault !== undefined) refusal ??= fault;
      else if (!trusted.includes(issuer)) paths.push(longer);
      else if (hasValidPolicies(longer)) return longer;
      else refusal ??= { code: "CERT_REJECTED", reason: `${named(own)} lacks a policy that its authority demands` };
    }
  }
  return refusal ??
    { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE", reason: `no trusted authority has signed ${named(own)}` };
}

/** Key identifiers only order the search, because tools compute them differently. */
function candidates(issuers: readonly Certificate[], { issuer, issuerKeyId }: Certificate): Certificate[] {
  const rank = ({ keyId }: Certificate) => keyId === issuerKeyId ? 0 : 1;
  return issuers.filter(({ subject }) => subject === issuer).sort((a, b) => rank(a) - rank(b));
}

/** Such a pair on one path would be a loop. */
function isSameEntity(a: Certificate, b: Certificate): boolean {
  return a.subject === b.subject && latin1(a.publicKey) === latin1(b.publicKey) &&
    JSON.stringify(a.names) === JSON.stringify(b.names);
}

/** The rules for every certificate on a path, including the trusted one. */
function faultOf(certificate: Certificate, role: Role, now: Millis): Refusal | undefined {
  const { unhandled, validFrom, validUntil, purposes = [] } = certificate;
  const date = (time: Millis) => new Date(time).toISOString().replace(".000", "");
  if (now > validUntil) return { code: "CERT_HAS_EXPIRED", reason: `has expired on ${date(validUntil)}` };
  if (now < validFrom) {
    const reason = `is not valid before ${date(validFrom)}, and this host's clock says ${date(now - now % 1_000)}`;
    return { code: "CERT_NOT_YET_VALID", reason };
  }
  if (unhandled !== undefined) {
    return { code: "CERT_REJECTED", reason: `has the critical extension ${unhandled}, which is not supported` };
  }
  if (purposes.length === 0 || purposes.includes(PURPOSES[role]) || purposes.includes(ANY_PURPOSE)) return undefined;
  return { code: "INVALID_PURPOSE", reason: `is not made for ${role}s: its extended key usage lacks ${role}Auth` };
}

function faultOfIssuer(issuer: Certificate, below: Path): Refusal | undefined {
  const { version, isAuthority, signsCertificates, maxPathLength = Infinity, constraints } = issuer;
  if (version === 3 && isAuthority !== true) {
    return { code: "INVALID_CA", reason: "may not sign certificates: it lacks CA:TRUE" };
  }
  if (signsCertificates === false) {
    return { code: "INVALID_CA", reason: "may not sign certificates: its key usage lacks keyCertSign" };
  }
  if (below.length - 1 > maxPathLength) {
    return { code: "PATH_LENGTH_EXCEEDED", reason: `allows only ${maxPathLength} intermediate authorities` };
  }
  for (const { names } of below) {
    const name = constraints && forbiddenName(names, constraints);
    if (name === undefined) continue;
    return { code: "CERT_REJECTED", reason: `has name constraints that forbid ${JSON.stringify(name.slice(0, 256))}` };
  }
  return undefined;
}
