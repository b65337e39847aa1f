/** What a certificate must satisfy on a path, apart from its signature. A reason is the predicate of a sentence. */
import type { Millis } from "../../../protocol/units.ts";
import type { Certificate } from "./certificate.ts";
import { forbiddenName } from "./name_constraints.ts";

/** The peer's role in the handshake. */
export type Role = "client" | "server";

/** `code` is the one that `node:tls` has for the fault. */
export interface Refusal {
  readonly code: string;
  readonly reason: string;
}

const PURPOSES = { server: "1.3.6.1.5.5.7.3.1", client: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_PURPOSE = "2.5.29.37.0";

/** The rules for every certificate on a path, including the trusted one. */
export function faultOf(certificate: Certificate, role: Role, now: Millis): Refusal | undefined {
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

export function faultOfIssuer(issuer: Certificate, below: readonly Certificate[]): Refusal | undefined {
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
