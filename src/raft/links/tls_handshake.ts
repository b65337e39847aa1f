/**
 * The mutual authentication of an encrypted link. Each side trusts only the key in the other's offer.
 *
 *     dialler  → "NSSLINK2"  8 bytes boot id, then a TLS handshake with both certificates
 *     dialler  → 32 bytes digest of the cluster's id and identity
 *     listener → the same digest, then the dialler's frames follow
 */
import { createHash } from "node:crypto";
import type { Connection, Network, TlsIdentity, TlsOptions } from "../../ports/network.ts";
import { greeting, readExactly } from "./greeting.ts";

export interface TlsTerms {
  readonly network: Network;
  readonly own: TlsIdentity;
  /** The digest of the key in the peer's offer. */
  readonly peerKey: string;
  readonly clusterId: string;
  readonly identity: string;
}

/** Returns `undefined` if the listener belongs to another cluster. Rejects with NetworkFailed. */
export async function dialWithTls(raw: Connection, terms: TlsTerms, boot: string): Promise<Connection | undefined> {
  await raw.write(greeting("tls", boot));
  // The certificate is the only authority, so the peer's key alone decides.
  const secured = await terms.network.secureClient(raw, { ...optionsOf(terms), authorities: terms.own.certificate });
  return await closedUnless(secured, async () => {
    await secured.write(digestOf(terms));
    return await readsDigest(secured, terms);
  });
}

/** Follows the greeting. Returns `undefined` if the dialler belongs to another cluster. Rejects with NetworkFailed. */
export async function acceptWithTls(raw: Connection, terms: TlsTerms): Promise<Connection | undefined> {
  const secured = await terms.network.secureServer(raw, optionsOf(terms));
  return await closedUnless(secured, async () => {
    if (!await readsDigest(secured, terms)) return false;
    await secured.write(digestOf(terms));
    return true;
  });
}

function optionsOf({ own: { certificate, key }, peerKey }: TlsTerms): TlsOptions {
  return { certificate, key, verify: true, trustedKeys: [peerKey] };
}

function digestOf({ clusterId, identity }: TlsTerms): Uint8Array {
  return createHash("sha256").update(JSON.stringify([clusterId, identity])).digest();
}

async function readsDigest(connection: Connection, terms: TlsTerms): Promise<boolean> {
  const digest = digestOf(terms);
  return await readExactly(connection, digest.length, digest) !== undefined;
}

async function closedUnless(connection: Connection, agrees: () => Promise<boolean>): Promise<Connection | undefined> {
  let isAgreed = false;
  try {
    isAgreed = await agrees();
  } finally {
    if (!isAgreed) void connection.close();
  }
  return isAgreed ? connection : undefined;
}
