/**
 * Reads a certificate's subject from its DER form, because the runtime omits some attributes and repetitions.
 * An X.509 library would add a whole ASN.1 stack for this one field.
 */
import { hexOf, latin1 } from "../../protocol/bytes/bytes.ts";
import type { SubjectAttribute } from "./certificate_names.ts";
import { certificateParts, childrenOf, type Element } from "./der.ts";

const Tag = { teletex: 0x14, universal: 0x1c, bmp: 0x1e } as const;

/** By the hexadecimal encoding of the object identifier. */
const NAMES: ReadonlyMap<string, string> = new Map([
  ["550403", "CN"],
  ["550405", "SERIALNUMBER"],
  ["550406", "C"],
  ["550407", "L"],
  ["550408", "ST"],
  ["550409", "STREET"],
  ["55040a", "O"],
  ["55040b", "OU"],
  ["550411", "POSTALCODE"],
  ["0992268993f22c640101", "UID"],
  ["0992268993f22c640119", "DC"],
  ["2a864886f70d010901", "emailAddress"],
]);

/** Returns the attributes in the certificate's order. An attribute without a usual name has its dotted identifier. */
export function subjectAttributes(der: Uint8Array): SubjectAttribute[] {
  const { subject } = certificateParts(der);
  return childrenOf(subject).flatMap(childrenOf).map(childrenOf).flatMap(([type, value]): SubjectAttribute[] =>
    type === undefined || value === undefined
      ? []
      : [[NAMES.get(hexOf(type.content)) ?? dotted(type.content), textOf(value)]]
  );
}

function dotted(identifier: Uint8Array): string {
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of identifier) {
    arc = arc << 7n | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(...arcs.length > 0 ? [arc] : arc < 80n ? [arc / 40n, arc % 40n] : [2n, arc - 80n]);
    arc = 0n;
  }
  return arcs.join(".");
}

function textOf({ tag, content }: Element): string {
  if (tag === Tag.teletex) return latin1(content);
  if (tag === Tag.universal) return `#${hexOf(content)}`;
  return new TextDecoder(tag === Tag.bmp ? "utf-16be" : "utf-8", { ignoreBOM: true }).decode(content);
}
