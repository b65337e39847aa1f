/**
 * Fast UTF-8 coding of short strings. A call to the runtime's encoder costs more than copying a name, so short ASCII
 * strings are copied in a loop, and recurring names are cached instead of being allocated again.
 */
import { latin1, SHORT_TEXT } from "./bytes.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Longer texts are left to the runtime. */
const MAX_SHORT = 64;
/** The number of cached strings; a power of two. */
const CACHE_SLOTS = 512;

const known: string[] = new Array<string>(CACHE_SLOTS).fill("");

/** Writes `text` at `at` and returns the offset after it. The bytes must fit; three per UTF-16 unit always suffice. */
export function encodeText(text: string, into: Uint8Array, at: number): number {
  const { length } = text;
  if (length > MAX_SHORT) return encodeLong(text, into, at);
  for (let i = 0; i < length; i++) {
    const unit = text.charCodeAt(i);
    if (unit >= 0x80) return encodeLong(text, into, at);
    into[at + i] = unit;
  }
  return at + length;
}

const scratch = new Uint8Array(768);

/** Returns the encoding of `text`, which is valid until the next call. A new array would cost more than its use. */
export function borrowedBytesOf(text: string): Uint8Array {
  return 3 * text.length > scratch.length ? encoder.encode(text) : scratch.subarray(0, encodeText(text, scratch, 0));
}

function encodeLong(text: string, into: Uint8Array, at: number): number {
  return at + encoder.encodeInto(text, into.subarray(at)).written;
}

/** Decodes `bytes[start, end)`. Invalid UTF-8 becomes U+FFFD. */
export function decodeText(bytes: Uint8Array, start: number, end: number): string {
  const length = end - start;
  if (length === 0) return "";
  if (length > MAX_SHORT) return decoder.decode(bytes.subarray(start, end));
  let hash = length, bits = 0;
  for (let i = start; i < end; i++) {
    const byte = bytes[i]!;
    hash = Math.imul(hash, 31) + byte | 0;
    bits |= byte;
  }
  if (bits >= 0x80) return decoder.decode(bytes.subarray(start, end));
  const slot = (hash ^ (hash >>> 9) ^ (hash >>> 18)) & (CACHE_SLOTS - 1);
  const text = known[slot]!;
  if (isText(text, bytes, start, length)) return text;
  return known[slot] = length > SHORT_TEXT ? decoder.decode(bytes.subarray(start, end)) : latin1(bytes, start, end);
}

/** The bytes must be ASCII. */
function isText(text: string, bytes: Uint8Array, start: number, length: number): boolean {
  if (text.length !== length) return false;
  for (let i = 0; i < length; i++) if (text.charCodeAt(i) !== bytes[start + i]) return false;
  return true;
}

/** UTF-8 order, which differs from UTF-16 order only beyond the basic plane. */
export function byBytes(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const left = a.charCodeAt(i);
    const right = b.charCodeAt(i);
    if (left !== right) return rank(left) - rank(right);
  }
  return a.length - b.length;
}

/** Surrogates encode code points above the basic plane, so they sort last. */
function rank(unit: number): number {
  return unit >= 0xd800 && unit <= 0xdfff ? unit + 0x10000 : unit;
}

/** FNV-1a with 32 bits. */
export function fnv1a(text: string): number {
  let value = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193);
  return value >>> 0;
}
