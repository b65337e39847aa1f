/**
 * The client certificates that a full handshake has verified, per set of authorities. The runtime shares one TLS
 * session cache among all ports and treats a resumed session as verified. Without this record, a client could enter a
 * port that does not trust its authority, or one that has refused it before.
 */

/** The limit on certificates per set of authorities. An evicted client needs a full handshake again. */
const MAX_CERTIFICATES = 65_536;
/** A reload may bring other authorities. */
const MAX_AUTHORITIES = 16;

export class VerifiedClients {
  readonly #byAuthorities = new Map<string, Set<string>>();

  /** Records that a full handshake has verified the certificate with this fingerprint. */
  add(authorities: string, fingerprint: string): void {
    let fingerprints = this.#byAuthorities.get(authorities);
    if (fingerprints === undefined) {
      this.#byAuthorities.set(authorities, fingerprints = new Set());
      forgetOldest(this.#byAuthorities, MAX_AUTHORITIES);
    }
    // The newest is last.
    fingerprints.delete(fingerprint);
    fingerprints.add(fingerprint);
    forgetOldest(fingerprints, MAX_CERTIFICATES);
  }

  has(authorities: string, fingerprint: string): boolean {
    return this.#byAuthorities.get(authorities)?.has(fingerprint) === true;
  }
}

function forgetOldest(kept: Map<string, unknown> | Set<string>, most: number): void {
  if (kept.size <= most) return;
  for (const oldest of kept.keys()) {
    kept.delete(oldest);
    return;
  }
}
