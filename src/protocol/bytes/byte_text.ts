/**
 * A subject is its bytes, which need not be valid UTF-8. Code that compares, hashes or splits one needs a string with one
 * character per byte, whereas configuration and JSON give text. The two agree only in ASCII, so their types differ.
 */
import { latin1 } from "./bytes.ts";

declare const BYTES: unique symbol;

/** A string with one character per byte. */
export type ByteText = string & { readonly [BYTES]: true };

/** Any string that is not known to be a {@link ByteText}. */
export type PlainText = string & { readonly [BYTES]?: never };

const encoder = new TextEncoder();

export const NO_BYTES = "" as ByteText;

/** Returns the UTF-8 encoding of `text`. */
export function byteTextOf(text: PlainText): ByteText {
  return /[^ -~]/.test(text) ? byteTextIn(encoder.encode(text)) : text as string as ByteText;
}

export function byteTextIn(bytes: Uint8Array, start = 0, end = bytes.length): ByteText {
  return latin1(bytes, start, end) as ByteText;
}

export function bytesOf(text: ByteText): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** A template whose values cannot be text. Its literal parts must be ASCII. */
export function byteText(literals: TemplateStringsArray, ...values: readonly (ByteText | number)[]): ByteText {
  let text = literals[0] ?? "";
  for (let i = 0; i < values.length; i++) text += `${values[i]}${literals[i + 1]}`;
  return text as ByteText;
}

export function joinBytes(parts: readonly ByteText[], separator: ByteText = NO_BYTES): ByteText {
  return parts.join(separator) as ByteText;
}

export function sliceBytes(text: ByteText, start: number, end?: number): ByteText {
  return text.slice(start, end) as ByteText;
}

/** `separator` must be ASCII. */
export function splitBytes(text: ByteText, separator: string | RegExp): ByteText[] {
  return text.split(separator) as ByteText[];
}
