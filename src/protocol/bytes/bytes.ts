/** Copying, comparing and converting byte ranges. This is the hot path, so short ranges use plain loops. */
import { Buffer } from "node:buffer";
import type { Offset } from "../units.ts";

/** The range `bytes[start, end)`, whose content does not change. */
export interface ByteRun {
  readonly bytes: Uint8Array;
  readonly start: Offset;
  readonly end: Offset;
}

/** Copies `from[start, end)` to `into[at...]`. Short ranges use a loop, which is faster than creating a view. */
export function copyBytes(from: Uint8Array, start: Offset, end: Offset, into: Uint8Array, at: Offset): Offset {
  const length = end - start;
  if (length < 48) {
    for (let i = 0; i < length; i++) into[at + i] = from[start + i]!;
  } else if (start === 0 && end === from.length) into.set(from, at);
  else into.set(from.subarray(start, end), at);
  return at + length;
}

/** From this length on, a native comparison is faster than a loop: ten times at 2,000 bytes. */
const LONG_RUN = 100;

/** Whether two byte ranges are equal. */
export function sameBytes(
  a: Uint8Array,
  aStart: Offset,
  aEnd: Offset,
  b: Uint8Array,
  bStart: Offset,
  bEnd: Offset,
): boolean {
  if (aEnd - aStart !== bEnd - bStart) return false;
  if (aEnd - aStart >= LONG_RUN) return Buffer.compare(a.subarray(aStart, aEnd), b.subarray(bStart, bEnd)) === 0;
  for (let i = aStart, j = bStart; i < aEnd; i++, j++) if (a[i] !== b[j]) return false;
  return true;
}

export function areEqual(a: Uint8Array, b: Uint8Array): boolean {
  return sameBytes(a, 0, a.length, b, 0, b.length);
}

/** Up to this length, `String.fromCharCode` is faster than a call to the runtime's decoders. */
export const SHORT_TEXT = 40;
/** Its argument lists, by length. */
const characterCodes: number[][] = [];

/** Decodes `bytes[start, end)` as one character per byte. The result is a map key: equal exactly if the bytes are. */
export function latin1(bytes: Uint8Array, start = 0, end = bytes.length): string {
  const length = Math.min(end, bytes.length) - start;
  if (length <= 0) return "";
  if (length > SHORT_TEXT) return bufferOf(bytes).toString("latin1", start, end);
  const codes = characterCodes[length] ??= Array.from({ length }, () => 0);
  for (let i = 0; i < length; i++) codes[i] = bytes[start + i]!;
  return String.fromCharCode.apply(null, codes);
}

/** Avoids `toBase64()` and `toHex()`, which the runtime of the compiled binary may lack. */
export function base64Of(bytes: Uint8Array): string {
  return bufferOf(bytes).toString("base64");
}

export function hexOf(bytes: Uint8Array): string {
  return bufferOf(bytes).toString("hex");
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

/** Writes an integer in decimal and returns the offset after it. */
export function writeDecimal(value: number, into: Uint8Array, at: Offset): Offset {
  let digits = 1;
  for (let rest = value; rest >= 10; rest = Math.floor(rest / 10)) digits++;
  let rest = value;
  for (let i = at + digits - 1; i >= at; i--) {
    into[i] = 0x30 + rest % 10;
    rest = Math.floor(rest / 10);
  }
  return at + digits;
}

/** Writes the last `count` decimal digits of an integer below 2^31, with leading zeros. Returns the offset after them. */
export function writeDigits(value: number, count: number, into: Uint8Array, at: Offset): Offset {
  for (let i = at + count - 1, rest = value | 0; i >= at; i--, rest = rest / 10 | 0) into[i] = 0x30 + rest % 10;
  return at + count;
}

/** Concatenates byte arrays. */
export function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) if (a[i] !== b[i]) return a[i]! - b[i]!;
  return a.length - b.length;
}

/** Copies `from` to the start of the longer array `into`. */
export function grown<T extends Int32Array | Float64Array | Uint8Array>(from: T, into: T): T {
  into.set(from);
  return into;
}

/** Reads a little-endian number. */
export function readU32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

export function writeU32(into: Uint8Array, at: number, value: number): void {
  into[at] = value;
  into[at + 1] = value >>> 8;
  into[at + 2] = value >>> 16;
  into[at + 3] = value >>> 24;
}
