/**
 * The frames of linearizable reads on a direct link. The link has authenticated both processes, so a frame names neither.
 * Its length tells it from a Raft message, which is always longer. Numbers are little-endian.
 *
 *     0 u32 CRC-32C of bytes 4 to 24   4 u32 kind   8 f64 number   16 f64 value
 */
import { Malformed } from "../../protocol/bytes/varint.ts";
import { crc32c } from "./checksums.ts";

export const READ_FRAME_BYTES = 24;

export const ReadKind = {
  /** A follower asks for the read index. The value is its term. */
  indexRequest: 0,
  /** The value is the read index, or 0 if the leader refuses. */
  indexReply: 1,
  /** The leader starts the read round with this number. The value is its term. */
  roundRequest: 2,
  /** A follower is still in that term, and repeats both. */
  roundReply: 3,
} as const;
export type ReadKind = typeof ReadKind[keyof typeof ReadKind];

export interface ReadFrame {
  readonly kind: ReadKind;
  /** A reply repeats the number of its request. */
  readonly number: number;
  readonly value: number;
}

const bytes = new Uint8Array(READ_FRAME_BYTES);
const view = new DataView(bytes.buffer);

/** The result is valid until the next call of either function. */
export function encodeReadFrame({ kind, number, value }: ReadFrame): Uint8Array {
  view.setUint32(4, kind, true);
  view.setFloat64(8, number, true);
  view.setFloat64(16, value, true);
  view.setUint32(0, crc32c(bytes, 4), true);
  return bytes;
}

/** Throws Malformed. */
export function decodeReadFrame(frame: Uint8Array): ReadFrame {
  bytes.set(frame);
  if (view.getUint32(0, true) !== crc32c(bytes, 4)) throw new Malformed("checksum of a read frame", 0);
  const kind = view.getUint32(4, true);
  const number = view.getFloat64(8, true);
  const value = view.getFloat64(16, true);
  if (kind > ReadKind.roundReply || !Number.isSafeInteger(number) || !Number.isSafeInteger(value)) {
    throw new Malformed("invalid read frame", 4);
  }
  return { kind: kind as ReadKind, number, value };
}
