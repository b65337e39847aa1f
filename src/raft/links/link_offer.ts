/** The part of a node's presence that lets other nodes dial it. */
import type { Address } from "../../ports/network.ts";
import { bool, bytes, type Message, message, string, uint64 } from "../../protocol/bytes/schema.ts";

/** The protocol version. Nodes with different versions have no link. */
export const LINK_VERSION = 1;
/** At most this many addresses of a peer are tried. */
const MAX_HOSTS = 8;
const IP_ADDRESS = /^(\d+(\.\d+){3}|[\da-f]*:[\da-f:.]+)$/i;

export const LinkOffer = message({
  version: uint64(1),
  key: bytes(2),
  /** The listen port. It is 0 while the node does not listen, although it may still dial. */
  port: uint64(3),
  /** IP addresses, joined with commas. */
  hosts: string(4),
  /** Whether the node requires encryption. */
  sealed: bool(5),
  /** Whether the node takes read frames. Releases up to 1.4.0 do not. */
  reads: bool(6),
  /** Whether the node takes append frames. Releases up to 1.4.0 do not. */
  appends: bool(7),
  /** The digest of the node's TLS key. It is empty in releases up to 1.5.0, and before Deno 2.9. */
  tlsKey: string(8),
});
export type LinkOffer = Message<typeof LinkOffer>;

/** Returns `undefined` for a malformed or incompatible offer. */
export function readOffer(encoded: Uint8Array): LinkOffer | undefined {
  if (encoded.length === 0) return undefined;
  try {
    const offer = LinkOffer.decode(encoded);
    return offer.version === LINK_VERSION && offer.key.length === 32 ? offer : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the addresses to dial, in order. */
export function addressesOf({ hosts, port }: LinkOffer): readonly Address[] {
  if (port < 1 || port > 65_535) return [];
  return hosts.split(",").filter((host) => IP_ADDRESS.test(host)).slice(0, MAX_HOSTS).map((host) => ({ host, port }));
}
