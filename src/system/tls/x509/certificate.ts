/** Parses an X.509 certificate (RFC 5280, section 4). The runtime's parser omits constraints and some attributes. */
import type { NameAttribute } from "../../../protocol/accounts/name_attributes.ts";
import { hexOf, latin1 } from "../../../protocol/bytes/bytes.ts";
import type { Millis } from "../../../protocol/units.ts";
import { childrenOf, countOf, type Element, identifierOf, Malformed, onlyElement, Tag, tagged } from "./der.ts";
import { type Extensions, extensionsOf } from "./extensions.ts";

export interface Certificate extends Extensions {
  readonly raw: Uint8Array;
  /** What the issuer has signed. */
  readonly signed: Uint8Array;
  readonly algorithm: Element;
  readonly signature: Uint8Array;
  readonly version: number;
  /** The encoded names, one character for each byte. An issuer is found by equal bytes. */
  readonly issuer: string;
  readonly subject: string;
  /** The relative names of the subject, in the certificate's order. */
  readonly subjectParts: readonly (readonly NameAttribute[])[];
  readonly validFrom: Millis;
  readonly validUntil: Millis;
  /** The SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
}

const ATTRIBUTE_NAMES: ReadonlyMap<string, string> = new Map([
  ["2.5.4.3", "CN"],
  ["2.5.4.5", "SERIALNUMBER"],
  ["2.5.4.6", "C"],
  ["2.5.4.7", "L"],
  ["2.5.4.8", "ST"],
  ["2.5.4.9", "STREET"],
  ["2.5.4.10", "O"],
  ["2.5.4.11", "OU"],
  ["2.5.4.17", "POSTALCODE"],
  ["0.9.2342.19200300.100.1.1", "UID"],
  ["0.9.2342.19200300.100.1.25", "DC"],
  ["1.2.840.113549.1.9.1", "emailAddress"],
]);
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Returns the certificate, or the reason why the bytes are none. */
export function parseCertificate(raw: Uint8Array): Certificate | Malformed {
  try {
    return certificateOf(raw);
  } catch (error) {
    if (error instanceof Malformed) return error;
    throw error;
  }
}

function certificateOf(raw: Uint8Array): Certificate {
  const [signed, outerAlgorithm, signature] = childrenOf(onlyElement(raw));
  const fields = childrenOf(signed);
  const numbered = fields[0]?.tag === Tag.version ? fields.shift() : undefined;
  const version = numbered === undefined ? 1 : countOf(tagged(onlyElement(numbered.content), Tag.integer)) + 1;
  if (version > 3) throw new Malformed(`X.509 has no version ${version}`);
  const [serial, innerAlgorithm, issuer, validity, subject, publicKey, ...optional] = fields;
  tagged(serial, Tag.integer);
  const algorithm = tagged(innerAlgorithm, Tag.sequence);
  if (latin1(algorithm.bytes) !== latin1(tagged(outerAlgorithm, Tag.sequence).bytes)) {
    throw new Malformed("it names two signature algorithms");
  }
  const [from, until] = childrenOf(validity);
  const bits = tagged(signature, Tag.bits).content;
  // The first byte of a bit string counts its unused bits.
  if (bits[0] !== 0) throw new Malformed("the signature is not of whole bytes");
  return {
    raw,
    signed: tagged(signed, Tag.sequence).bytes,
    algorithm,
    signature: bits.subarray(1),
    version,
    issuer: latin1(tagged(issuer, Tag.sequence).bytes),
    subject: latin1(tagged(subject, Tag.sequence).bytes),
    subjectParts: childrenOf(subject).map((part) => childrenOf(part, Tag.set).map(attributeOf)),
    validFrom: timeOf(from),
    validUntil: timeOf(until),
    publicKey: tagged(publicKey, Tag.sequence).bytes,
    ...extensionsOf(version === 3 ? optional.find(({ tag }) => tag === Tag.extensions) : undefined),
  };
}

function attributeOf(attribute: Element): NameAttribute {
  const [type, value] = childrenOf(attribute);
  const identifier = identifierOf(type);
  if (value === undefined) throw new Malformed("an attribute of the subject has no value");
  return { type: ATTRIBUTE_NAMES.get(identifier) ?? identifier, value: textOf(value) };
}

function textOf({ tag, content }: Element): string {
  if (tag === Tag.teletex) return latin1(content);
  if (tag === Tag.universal) return `#${hexOf(content)}`;
  return (tag === Tag.bmp ? new TextDecoder("utf-16be", { ignoreBOM: true }) : UTF8).decode(content);
}

function timeOf(element: Element | undefined): Millis {
  const isShort = element?.tag === Tag.utcTime;
  const text = latin1(tagged(element, isShort ? Tag.utcTime : Tag.time).content);
  const century = !isShort ? "" : text < "50" ? "20" : "19";
  const [, year, month, day, hour, minute, second = "00", zone] =
    /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)?(Z|[+-]\d{4})$/.exec(century + text) ?? [];
  const time = zone === undefined ? NaN : Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone}`);
  if (Number.isNaN(time)) throw new Malformed("a date is invalid");
  return time;
}
