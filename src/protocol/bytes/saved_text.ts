/**
 * Decodes text files: UTF-8, or UTF-16 with a byte order mark. The mark is removed. An invalid byte becomes a lone
 * surrogate from U+DC80 to U+DCFF, so that errors can name the byte and different names never compare equal.
 */
export function savedText(bytes: Uint8Array): string {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return new TextDecoder("utf-16le").decode(bytes);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return new TextDecoder("utf-16be").decode(bytes);
  const text = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? bytes.subarray(3) : bytes;
  try {
    return strict.decode(text);
  } catch {
    return withForeignBytes(text);
  }
}

/** Matches the characters that {@link savedText} substitutes for invalid bytes. */
export const FOREIGN_BYTE = /[\udc80-\udcff]/u;

const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function withForeignBytes(bytes: Uint8Array): string {
  const parts: string[] = [];
  let at = 0;
  while (at < bytes.length) {
    const end = at + sequenceLength(bytes[at]!);
    try {
      parts.push(strict.decode(bytes.subarray(at, end)));
      at = end;
    } catch {
      parts.push(String.fromCharCode(0xdc00 + bytes[at++]!));
    }
  }
  return parts.join("");
}

/** Returns the length of the UTF-8 sequence that starts with `first`. */
function sequenceLength(first: number): number {
  if (first < 0xc0) return 1;
  if (first < 0xe0) return 2;
  return first < 0xf0 ? 3 : 4;
}
