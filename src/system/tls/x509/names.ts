/** Writes the names of a certificate as text, and compares them with a host. */
import { attributeText, type NameAttribute } from "../../../protocol/accounts/name_attributes.ts";
import type { Certificate } from "./certificate.ts";

const HOST_NAME = /^\w[\w-]*(\.\w[\w-]*)*$/;

/** The attributes in the order of RFC 2253, the most specific first. */
export function distinguishedName(attributes: readonly NameAttribute[]): string {
  return attributes.map(attributeText).reverse().join(",");
}

/** Returns the subject for a message. */
export function quotedSubject({ subjectParts }: Certificate): string {
  return JSON.stringify(distinguishedName(subjectParts.flat()).slice(0, 256));
}

/** Whether an alternative name is this host or address. The common name does not count, and `*` is one whole label. */
export function isValidFor({ names }: Certificate, host: string): boolean {
  const address = canonicalAddress(host);
  if (address !== undefined) return names.addresses.some((each) => addressText(each) === address);
  const given = host.toLowerCase(), wanted = given.replace(/\.$/, "");
  const wildcard = HOST_NAME.test(wanted) && wanted.includes(".") ? wanted.replace(/^[^.]+/, "*") : wanted;
  return wanted !== "" && names.dnsNames.some((name) => [given, wanted, wildcard].includes(name.toLowerCase()));
}

export function addressText(address: Uint8Array): string {
  if (address.length === 4) return address.join(".");
  const view = new DataView(address.buffer, address.byteOffset, address.length);
  const full = Array.from({ length: 8 }, (_, index) => view.getUint16(2 * index).toString(16)).join(":");
  return canonicalAddress(full) ?? full;
}

/** Returns one text for all spellings of an IP address, or `undefined` for a host name. */
export function canonicalAddress(host: string): string | undefined {
  if (/^\d+(\.\d+){3}$/.test(host)) return host;
  if (!host.includes(":")) return undefined;
  const short = URL.parse(`http://[${host.replace(/^\[|\]$/g, "").replace(/%.*/, "")}]`)?.hostname.slice(1, -1);
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(short ?? "")?.slice(1).map((word) => parseInt(word, 16));
  return mapped?.flatMap((word) => [word >> 8, word & 0xff]).join(".") ?? short;
}
