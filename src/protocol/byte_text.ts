/**
 * A subject is its bytes, which need not be valid UTF-8. Code that hashes, measures or splits one therefore needs a string
 * with one character per byte, which has a type of its own so that it is not mixed up with text from JSON.
 */
import { latin1 } from "./bytes.ts";

declare const BYTES: unique symbol;

export type ByteText = string & { readonly [BYTES]: true };

const encoder = new TextEncoder();

/** Returns the UTF-8 encoding of `text`. */
export function byteTextOf(text: string): ByteText {
  return byteTextIn(encoder.encode(text));
}

export function byteTextIn(bytes: Uint8Array): ByteText {
  return latin1(bytes) as ByteText;
}

export function bytesOf(text: ByteText): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
