/** nats-server's checksums: HighwayHash-64, keyed by the SHA-256 of a name. */
import { createHash } from "node:crypto";
import { hexOf } from "../../protocol/bytes/bytes.ts";
import { HighwayHash } from "../../protocol/bytes/highway_hash.ts";

export const CHECKSUM_SIZE = 8;

/** `name` is `<stream>` for a stream's files, `<stream>-<number>` for a block, `<stream>/<consumer>` for a consumer. */
export function checksumKey(name: string): Uint8Array {
  return createHash("sha256").update(name, "utf8").digest();
}

export function checksumOf(name: string, bytes: Uint8Array): Uint8Array {
  const hash = new HighwayHash(checksumKey(name));
  const sum = new Uint8Array(CHECKSUM_SIZE);
  hash.add(bytes);
  hash.write(sum, 0);
  return sum;
}

/** Returns the content of `meta.sum` for the bytes of `meta.inf`. */
export function metaSum(name: string, meta: Uint8Array): string {
  return hexOf(checksumOf(name, meta));
}
