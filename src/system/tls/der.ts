/** Splits and writes the elements of ASN.1's DER. The runtime has no parser, and the callers need a few fields each. */

export interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
  /** The element with its tag and length. */
  readonly bytes: Uint8Array;
}

const VERSION_TAG = 0xa0;

/** The parts of a certificate. A part of a malformed one may be absent. */
export interface CertificateParts {
  /** What the issuer has signed. */
  readonly signed: Element | undefined;
  readonly signature: Element | undefined;
  /** Absent in version 1. */
  readonly version: Element | undefined;
  readonly subject: Element | undefined;
  readonly publicKey: Element | undefined;
}

export function certificateParts(der: Uint8Array): CertificateParts {
  const [signed, , signature] = childrenOf(elementsIn(der)[0]);
  const fields = childrenOf(signed);
  const version = fields[0]?.tag === VERSION_TAG ? fields[0] : undefined;
  // The serial number, the signature algorithm, the issuer and the validity precede the subject.
  const [subject, publicKey] = fields.slice(version === undefined ? 4 : 5);
  return { signed, signature, version, subject, publicKey };
}

export function childrenOf(parent: Element | undefined): Element[] {
  return parent === undefined ? [] : elementsIn(parent.content);
}

function elementsIn(bytes: Uint8Array): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const [tag = 0, first = 0] = bytes.subarray(at, at + 2);
    const start = at + 2 + (first < 0x80 ? 0 : first & 0x7f);
    const end = start +
      (first < 0x80 ? first : bytes.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0));
    elements.push({ tag, content: bytes.subarray(start, end), bytes: bytes.subarray(at, end) });
    at = end;
  }
  return elements;
}

/** Returns an element whose content, the joined parts, is shorter than 256 bytes. */
export function shortElement(tag: number, ...parts: readonly ArrayLike<number>[]): Uint8Array {
  const content = parts.flatMap((part) => Array.from(part));
  return Uint8Array.from([tag, ...content.length < 0x80 ? [] : [0x81], content.length, ...content]);
}
