/** The frames that a server writes to clients and routes. */

import { bytesOf, type ByteText, byteText, type PlainText } from "../../protocol/bytes/byte_text.ts";
import { Buffer } from "node:buffer";

const encoder = new TextEncoder();
const latin1Slice = (Buffer.prototype as unknown as {
  latin1Slice(this: Uint8Array, start: number, end: number): ByteText;
}).latin1Slice;

/** Returns `buffer[start, end)` with one character per byte. It is the fastest way to a string that serves as a key. */
export function textOf(buffer: Uint8Array, start: number, end: number): ByteText {
  return latin1Slice.call(buffer, start, end);
}

export const CRLF = encoder.encode("\r\n");
export const PING = encoder.encode("PING\r\n");
export const PONG = encoder.encode("PONG\r\n");
export const OK = encoder.encode("+OK\r\n");
/** The header block of the "no responders" status. */
export const NO_RESPONDERS = encoder.encode("NATS/1.0 503\r\n\r\n");

/** Encodes a string that has one character per byte. */
export const latin1Bytes: (text: ByteText) => Uint8Array<ArrayBuffer> = bytesOf;

/**
 * Returns `-ERR '<text>'`, where `text` has one character per byte. Use only the Go server's texts: clients compare
 * them, and nats.go does not reconnect after an unknown one.
 */
export function errorFrame(text: string): Uint8Array<ArrayBuffer> {
  return latin1Bytes(byteText`-ERR '${text as ByteText}'\r\n`);
}

/** An INFO line; the JSON is followed by one blank, as clients expect. */
export function infoFrame(info: object): Uint8Array<ArrayBuffer> {
  return encoder.encode(`INFO ${JSON.stringify(info)} \r\n`);
}

/**
 * The beginning of every message to one literal subscription: `HMSG <subject> <sid> `. A message without headers starts
 * at its second byte.
 */
export function messagePrefix(subject: ByteText, sid: ByteText): Uint8Array<ArrayBuffer> {
  return latin1Bytes(byteText`HMSG ${subject} ${sid} `);
}

/** Returns the UTF-8 encoding as a string with one character per byte. */
export function utf8(text: PlainText): ByteText {
  const bytes = encoder.encode(text);
  return textOf(bytes, 0, bytes.length);
}

/** Decodes a string with one character per byte as UTF-8, for the log. */
export function readable(text: ByteText): string {
  return new TextDecoder().decode(latin1Bytes(text));
}

/**
 * Quotes a string with Go's escapes, as permission errors show subjects. Input and output have one character per byte.
 */
export function quoted(text: ByteText): ByteText {
  let out = '"';
  for (const character of readable(text)) out += escaped(character);
  return utf8(out + '"');
}

const shortEscapes = new Map<string, string>([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\x07", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

function escaped(character: string): string {
  const short = shortEscapes.get(character);
  if (short !== undefined) return short;
  const code = character.codePointAt(0)!;
  if (code < 32 || code === 127) return "\\x" + code.toString(16).padStart(2, "0");
  if (/^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u.test(character)) return character;
  return code < 0x10000 ? "\\u" + code.toString(16).padStart(4, "0") : "\\U" + code.toString(16).padStart(8, "0");
}

/** Writes a whole number in decimal; returns the offset after it. */
export function writeNumber(value: number, target: Uint8Array, at: number): number {
  let digits = 1;
  for (let rest = value; rest >= 10; rest = (rest / 10) | 0) digits++;
  let rest = value;
  for (let i = at + digits - 1; i >= at; i--) {
    target[i] = 48 + rest % 10;
    rest = (rest / 10) | 0;
  }
  return at + digits;
}

/** Returns the unsigned 32-bit FNV-1a hash. `before` continues the hash of preceding bytes. */
export function hashOf(bytes: Uint8Array, start: number, end: number, before = 0x811c9dc5): number {
  let hash = before;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return hash >>> 0;
}
