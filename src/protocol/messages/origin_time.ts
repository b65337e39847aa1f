/**
 * The time at which the origin stored a mirrored or sourced message: an extra MsgProto field, directly after the subject,
 * which other readers skip. It is the evidence that a repeated delivery was copied. A standalone server records a copy's
 * position after its messages, so its recovery needs the field too.
 */
import { VarintReader, writeVarint } from "../bytes/varint.ts";
import type { Offset } from "../units.ts";

/** Field 102, a varint in microseconds. */
const TAG = 102 << 3;
const DATA_TAG = 4 << 3 | 2;
/** The most bytes that {@link writeOriginTime} writes. */
export const ORIGIN_TIME_BYTES = 2 + 8 + 2;

const reader = new VarintReader();

/**
 * Returns the offset after the field. A message without headers and data gets an empty data field, because some readers
 * keep only the bytes between the fields that they know.
 */
export function writeOriginTime(into: Uint8Array, at: Offset, micros: number, isEmpty: boolean): Offset {
  at = writeVarint(into, writeVarint(into, at, TAG), micros);
  return isEmpty ? writeVarint(into, writeVarint(into, at, DATA_TAG), 0) : at;
}

/** Returns `undefined` if the stored message, which ends at `end`, has no such field. */
export function readOriginTime(bytes: Uint8Array, subjectEnd: Offset, end: Offset): number | undefined {
  reader.reset(bytes, subjectEnd, end);
  return !reader.done && reader.readNumber() === TAG ? reader.readNumber() : undefined;
}
