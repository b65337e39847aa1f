/** Address ranges in CIDR notation, such as `192.168.0.0/16` or `fd00::/8`. */
import { BlockList, isIP } from "node:net";

interface Address {
  readonly text: string;
  readonly family: "ipv4" | "ipv6";
}

export function isAddressRange(range: string): boolean {
  return parseRange(range) !== undefined;
}

/** An invalid range contains no address. As in Go, an IPv6 range contains no IPv4 address, not even `::/0`. */
export function isAddressWithin(address: string, range: string): boolean {
  const [given, subnet] = [parseAddress(address), parseRange(range)];
  if (subnet === undefined || given?.family !== subnet.family) return false;
  const list = new BlockList();
  list.addSubnet(subnet.text, subnet.length, subnet.family);
  return list.check(given.text, given.family);
}

function parseRange(range: string): Address & { readonly length: number } | undefined {
  const [, start = "", digits] = /^([^/]+)\/(\d{1,3})$/.exec(range) ?? [];
  const address = parseAddress(start);
  if (address === undefined) return undefined;
  // The length of an IPv4-mapped range counts the 96 bits before the IPv4 address.
  const length = Number(digits) - (address.text === start ? 0 : 96);
  return length >= 0 && length <= (address.family === "ipv4" ? 32 : 128) ? { ...address, length } : undefined;
}

function parseAddress(address: string): Address | undefined {
  const text = address.replace(/^::ffff:(?=\d+\.)/i, "");
  const version = text.includes("%") ? 0 : isIP(text);
  return version === 0 ? undefined : { text, family: version === 4 ? "ipv4" : "ipv6" };
}
