/** Address ranges in CIDR notation, such as `192.168.0.0/16` or `fd00::/8`. */

export function isAddressRange(range: string): boolean {
  return parseRange(range) !== undefined;
}

/** An invalid range contains no address. */
export function isAddressWithin(address: string, range: string): boolean {
  const [bits, parsed] = [bitsOf(address), parseRange(range)];
  return parsed !== undefined && bits?.length === parsed.width && bits.startsWith(parsed.prefix);
}

function parseRange(range: string): { readonly prefix: string; readonly width: number } | undefined {
  const [, start = "", digits] = /^([^/]+)\/(\d{1,3})$/.exec(range) ?? [];
  const bits = bitsOf(start);
  if (bits === undefined) return undefined;
  // The length of an IPv4-mapped range counts the 96 bits before the IPv4 address.
  const length = Number(digits) - (bits.length === 32 && start.includes(":") ? 96 : 0);
  return length >= 0 && length <= bits.length ? { prefix: bits.slice(0, length), width: bits.length } : undefined;
}

/** Returns an address as 32 or 128 binary digits, or `undefined` if it is invalid. */
function bitsOf(address: string): string | undefined {
  const text = address.replace(/^::ffff:(?=\d+\.)/i, "");
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(text)) {
    const octets = text.split(".").map(Number);
    return octets.every((octet) => octet < 256) ? octets.map((octet) => binary(octet, 8)).join("") : undefined;
  }
  const [head = "", tail, ...more] = text.split("::");
  if (more.length > 0) return undefined;
  const parts = (list: string) => list === "" ? [] : list.split(":");
  const missing = tail === undefined ? 0 : 8 - parts(head).length - parts(tail).length;
  if (missing < 0) return undefined;
  const all = [...parts(head), ...Array<string>(missing).fill("0"), ...parts(tail ?? "")];
  if (all.length !== 8 || !all.every((part) => /^[\da-f]{1,4}$/i.test(part))) return undefined;
  return all.map((part) => binary(Number.parseInt(part, 16), 16)).join("");
}

function binary(value: number, digits: number): string {
  return value.toString(2).padStart(digits, "0");
}
