/**
 * The checksums of the cluster's files and messages. Small fields use CRC-32C. Entry payloads, which are most of the
 * data, use zlib's CRC-32, which the runtime computes forty times faster.
 */
import { crc32 } from "node:zlib";
import { crcByTables, crcTables } from "../../protocol/bytes/crc_tables.ts";

const TABLES = crcTables(0x82f63b78);

/** Returns the unsigned CRC-32C of `bytes[start, end)`, continuing from `previous`. */
export function crc32c(bytes: Uint8Array, start = 0, end: number = bytes.length, previous = 0): number {
  return crcByTables(TABLES, bytes, start, end, previous);
}

/** The CRC-32 of `payload`, as an unsigned number. */
export function payloadChecksum(payload: Uint8Array): number {
  return crc32(payload) >>> 0;
}

const known = new WeakMap<Uint8Array, number>();

/** As {@link payloadChecksum}, cached per payload. The bytes must not change. */
export function checksumOf(payload: Uint8Array): number {
  let sum = known.get(payload);
  if (sum === undefined) known.set(payload, sum = payloadChecksum(payload));
  return sum;
}

/** Caches a checksum that has been verified. */
export function rememberChecksum(payload: Uint8Array, sum: number): void {
  known.set(payload, sum);
}
