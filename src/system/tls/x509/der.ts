/** Splits and writes the elements of ASN.1's DER. The runtime has no parser. */

export const Tag = {
  boolean: 1,
  integer: 2,
  bits: 3,
  octets: 4,
  identifier: 6,
  text: 0x0c,
  teletex: 0x14,
  utcTime: 0x17,
  time: 0x18,
  universal: 0x1c,
  bmp: 0x1e,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
} as const;

export interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The element with its tag and length. */
  readonly bytes: Uint8Array;
}

/** The bytes are no valid certificate. The message names the part. */
export class Malformed extends Error {
  override readonly name = "Malformed";
}

/** Returns `element` if it is present and has this tag. Throws Malformed, as all readers here do. */
export function tagged(element: Element | undefined, tag: number): Element {
  if (element?.tag !== tag) throw new Malformed("a field is missing or has the wrong type");
  return element;
}

export function childrenOf(parent: Element | undefined, tag: number = Tag.sequence): Element[] {
  return elementsIn(tagged(parent, tag).content);
}

export function onlyElement(bytes: Uint8Array): Element {
  const [element, surplus] = elementsIn(bytes);
  if (element === undefined || surplus !== undefined) throw new Malformed("a field is empty or has trailing data");
  return element;
}

/** Accepts only the shortest form of a length, so that no other parser can split the bytes differently. */
function elementsIn(bytes: Uint8Array): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const tag = bytes[at] ?? 0, first = bytes[at + 1] ?? 0;
    let start = at + 2, length = first;
    if (first >= 0x80) {
      length = 0;
      for (const end = start + (first & 0x7f); start < end; start++) length = length * 256 + (bytes[start] ?? 0);
      if (length < 0x80 || bytes[at + 2] === 0) throw new Malformed("a length is not in its shortest form");
    }
    const end = start + length;
    if ((tag & 0x1f) === 0x1f || end > bytes.length) throw new Malformed("a field is cut off");
    elements.push({ tag, content: bytes.subarray(start, end), bytes: bytes.subarray(at, end) });
    at = end;
  }
  return elements;
}

/** Returns an object identifier in dotted form. */
export function identifierOf(element: Element | undefined): string {
  const { content } = tagged(element, Tag.identifier);
  // The limit is far above real identifiers, and bounds the cost of the arithmetic.
  if (content.length > 128 || (content.at(-1) ?? 0x80) >= 0x80) throw new Malformed("an identifier is invalid");
  let text = "", arc = 0n;
  for (const byte of content) {
    if (arc === 0n && byte === 0x80) throw new Malformed("an identifier is invalid");
    arc = arc << 7n | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    text += text !== "" ? `.${arc}` : arc < 80n ? `${arc / 40n}.${arc % 40n}` : `2.${arc - 80n}`;
    arc = 0n;
  }
  return text;
}

/** Returns an integer that must not be negative. */
export function countOf({ content }: Element): number {
  const [first = 0x80, second] = content;
  if (first >= 0x80 || first === 0 && (second ?? 0x80) < 0x80) throw new Malformed("a number is invalid");
  return content.reduce((sum, byte) => sum * 256 + byte, 0);
}

export function booleanOf(element: Element | undefined): boolean {
  const { content } = tagged(element, Tag.boolean);
  if (content.length !== 1 || content[0] !== 0 && content[0] !== 0xff) throw new Malformed("a flag is invalid");
  return content[0] !== 0;
}

/** Returns an element whose content, the joined parts, is shorter than 256 bytes. */
export function shortElement(tag: number, ...parts: readonly ArrayLike<number>[]): Uint8Array {
  const content = parts.flatMap((part) => Array.from(part));
  return Uint8Array.from([tag, ...content.length < 0x80 ? [] : [0x81], content.length, ...content]);
}
