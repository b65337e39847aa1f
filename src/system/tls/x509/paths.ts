/**
 * Decides whether authorities vouch for a certificate. Invariant: the verdict is that of Go's `crypto/x509`, and depends
 * only on the arguments. `tests/differential/certificates/` compares the two.
 */
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Certificate } from "./certificate.ts";
import { quotedSubject } from "./names.ts";
import { hasValidPolicies } from "./policies.ts";
import { faultOf, faultOfIssuer, type Refusal, type Role } from "./rules.ts";
import { hasAcceptedAlgorithm, isSignedBy } from "./signatures.ts";

export interface PathRequest {
  readonly own: Certificate;
  /** The other certificates that the peer has presented, in any order. */
  readonly presented: readonly Certificate[];
  readonly trusted: readonly Certificate[];
  readonly role: Role;
  readonly now: Millis;
}

/** From the peer's certificate to a trusted one. */
export type Path = readonly Certificate[];

const INSECURE: Refusal = {
  code: "CERT_SIGNATURE_FAILURE",
  reason: "is signed with SHA-1 or another unsupported algorithm: sign it with SHA-256",
};
const WITHOUT_POLICY: Refusal = { code: "CERT_REJECTED", reason: "lacks a policy that its authority demands" };
/** The limit on the issuers that one search tries, as in Go. */
const MAX_CANDIDATES = 100;

/** Returns the shortest valid path, or the first fault that the search has met. */
export function findPath(request: PathRequest): Path | Refusal {
  const { own, trusted, role, now } = request;
  const fault = faultOf(own, role, now);
  if (fault !== undefined) return about(own, fault, request);
  if (trusted.some(({ subject, raw }) => subject === own.subject && latin1(raw) === latin1(own.raw))) return [own];
  let refusal: Refusal | undefined;
  for (const path of pathsByName(request)) {
    const verdict = verdictOn(path, request);
    if (verdict === "valid") return path;
    if (verdict !== "forged") refusal ??= verdict;
  }
  const reason = `no trusted authority has signed the ${role}'s certificate ${quotedSubject(own)}`;
  return refusal ?? { code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE", reason };
}

/** Yields the paths on which each certificate names the next as its issuer, the shortest first. */
function* pathsByName({ own, presented, trusted }: PathRequest): Generator<Path> {
  // An authority of version 1 cannot state that it is one, so only the operator can name it.
  const issuers = [...trusted, ...presented.filter(({ version }) => version === 3)];
  const paths: Path[] = [[own]];
  let budget = MAX_CANDIDATES;
  for (const path of paths) {
    for (const issuer of candidates(issuers, path.at(-1) ?? own)) {
      if (budget-- === 0) return;
      if (path.some((each) => isSameEntity(each, issuer))) continue;
      if (trusted.includes(issuer)) yield [...path, issuer];
      else paths.push([...path, issuer]);
    }
  }
}

/** Begins at the trusted end, so that no time is spent on a key or a constraint that a stranger has chosen. */
function verdictOn(path: Path, request: PathRequest): Refusal | "valid" | "forged" {
  const below = [...path];
  for (let issuer = below.pop(); issuer !== undefined; issuer = below.pop()) {
    const issued = below.at(-1);
    if (issued === undefined) break;
    if (!hasAcceptedAlgorithm(issued)) return about(issued, INSECURE, request);
    if (!isSignedBy(issued, issuer)) return "forged";
    const fault = faultOf(issuer, request.role, request.now) ?? faultOfIssuer(issuer, below);
    if (fault !== undefined) return about(issuer, fault, request);
  }
  return hasValidPolicies(path) ? "valid" : about(request.own, WITHOUT_POLICY, request);
}

/** Puts the certificate before the reason. */
function about(certificate: Certificate, { code, reason }: Refusal, { own, role }: PathRequest): Refusal {
  const authority = certificate === own ? "" : `the authority ${quotedSubject(certificate)} of `;
  return { code, reason: `${authority}the ${role}'s certificate ${quotedSubject(own)} ${reason}` };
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
