/** Finds the certification path of a peer's certificate, which the runtime verifies but does not report. */
import { X509Certificate } from "node:crypto";
import type tls from "node:tls";
import { PEM_CERTIFICATE } from "./certificates.ts";

/** The limit on the certificates that are taken from a peer. */
const MAX_PRESENTED = 10;

/**
 * Returns the shortest path from the peer's certificate to one of `authorities`, in PEM; `undefined` if there is none.
 * A peer may present any certificates beside its own, so each signature is checked.
 */
export function verifiedChain(socket: tls.TLSSocket, authorities: string): readonly string[] | undefined {
  const [own, ...presented] = presentedOn(socket);
  if (own === undefined) return undefined;
  const roots = [...authorities.matchAll(PEM_CERTIFICATE)].flatMap(([pem]) => parsed(pem));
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

function presentedOn(socket: tls.TLSSocket): X509Certificate[] {
  const found: X509Certificate[] = [];
  let next: Partial<tls.DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
  // A self-signed certificate is its own issuer, so only the limit ends this loop.
  for (let count = 0; next?.raw !== undefined && count < MAX_PRESENTED; count++, next = next.issuerCertificate) {
    found.push(...parsed(next.raw));
  }
  return found;
}

function mayIssue({ ca, validFromDate, validToDate }: X509Certificate): boolean {
  return ca && validFromDate.getTime() <= Date.now() && Date.now() <= validToDate.getTime();
}

/** The runtime throws for a key of a type that it does not support. */
function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  try {
    return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
  } catch {
    return false;
  }
}

function parsed(certificate: string | Uint8Array): X509Certificate[] {
  try {
    return [new X509Certificate(certificate)];
  } catch {
    return [];
  }
}
