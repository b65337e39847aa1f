/** The header of HAProxy's PROXY protocol, versions 1 and 2, with which a load balancer names the client's address. */
import type { Address } from "../../ports/network.ts";
import { byteTextIn } from "../../protocol/bytes/byte_text.ts";

export type ProxyHeader =
  /** `length` is 0 if the bytes begin with no header. `client` is absent then, and for a health check. */
  | { readonly kind: "complete"; readonly length: number; readonly client?: Address }
  /** `needed`: the size of a buffer that can hold the header, as far as that is known. */
  | { readonly kind: "partial"; readonly needed: number }
  | { readonly kind: "invalid"; readonly reason: string };

const V1_SIGNATURE = "PROXY ";
const V1_MAX_LENGTH = 107;
const V2_SIGNATURE = "\r\n\r\n\0\r\nQUIT\n";
const V2_FIXED_LENGTH = 16;
const V2_LOCAL = 0x20;
const V2_PROXY = 0x21;
const V2_UNSPECIFIED = 0;
const V2_STREAM = 1;
/** The size of an address, by family. */
const V2_ADDRESS_SIZES: ReadonlyMap<number, number> = new Map([[1, 4], [2, 16]]);

const OCTET = "(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
const IPV4 = new RegExp(`^${OCTET}(?:\\.${OCTET}){3}$`);

/** Parses the first bytes of a connection. */
export function parseProxyHeader(bytes: Uint8Array): ProxyHeader {
  const start = byteTextIn(bytes.subarray(0, V1_MAX_LENGTH));
  if (start.startsWith(V1_SIGNATURE)) return parseVersion1(start);
  if (start.startsWith(V2_SIGNATURE)) return parseVersion2(bytes);
  const mayFollow = V1_SIGNATURE.startsWith(start) || V2_SIGNATURE.startsWith(start);
  return mayFollow ? { kind: "partial", needed: V1_MAX_LENGTH } : { kind: "complete", length: 0 };
}

function parseVersion1(start: string): ProxyHeader {
  const end = start.indexOf("\r\n");
  if (end < 0 && start.length < V1_MAX_LENGTH) return { kind: "partial", needed: V1_MAX_LENGTH };
  if (end < 0) return invalid(`the line is longer than ${V1_MAX_LENGTH} bytes`);
  const length = end + 2;
  const [family, ...fields] = start.slice(V1_SIGNATURE.length, end).trim().split(/ +/);
  if (family === "UNKNOWN") return { kind: "complete", length };
  if (family !== "TCP4" && family !== "TCP6") return invalid("the protocol is not TCP4, TCP6 or UNKNOWN");
  if (fields.length !== 4) return invalid("the line needs two addresses and two ports");
  const [host, serverHost] = fields.slice(0, 2).map(family === "TCP4" ? version4Host : version6Host);
  if (host === undefined || serverHost === undefined) return invalid(`an address is not valid for ${family}`);
  const ports = fields.slice(2);
  if (!ports.every((port) => /^\d+$/.test(port) && Number(port) <= 0xffff)) return invalid("a port is not valid");
  return { kind: "complete", length, client: { host, port: Number(ports[0]) } };
}

/** Whatever follows the addresses is optional data of the load balancer, and is skipped. */
function parseVersion2(bytes: Uint8Array): ProxyHeader {
  if (bytes.length < V2_FIXED_LENGTH) return { kind: "partial", needed: V2_FIXED_LENGTH };
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const [command, family, transport] = [view.getUint8(12), view.getUint8(13) >> 4, view.getUint8(13) & 0xf];
  if (command !== V2_LOCAL && command !== V2_PROXY) return invalid("the version or the command is unknown");
  const length = V2_FIXED_LENGTH + view.getUint16(14);
  if (bytes.length < length) return { kind: "partial", needed: length };
  if (command === V2_LOCAL || family === V2_UNSPECIFIED) return { kind: "complete", length };
  const size = V2_ADDRESS_SIZES.get(family);
  if (size === undefined || transport !== V2_STREAM) return invalid("only TCP over IPv4 or IPv6 is supported");
  const portAt = V2_FIXED_LENGTH + 2 * size;
  if (length < portAt + 4) return invalid("the addresses are cut short");
  const host = size === 4
    ? bytes.subarray(V2_FIXED_LENGTH, V2_FIXED_LENGTH + size).join(".")
    : version6Host(Array.from({ length: 8 }, (_, i) => view.getUint16(V2_FIXED_LENGTH + 2 * i).toString(16)).join(":"));
  if (host === undefined) return invalid("an address is not valid");
  return { kind: "complete", length, client: { host, port: view.getUint16(portAt) } };
}

function invalid(reason: string): ProxyHeader {
  return { kind: "invalid", reason };
}

function version4Host(text: string): string | undefined {
  return IPV4.test(text) ? text : undefined;
}

/** Returns the canonical form. An IPv4-mapped address becomes plain IPv4, as it does for a direct connection. */
function version6Host(text: string): string | undefined {
  const host = /^[\da-f:.]+$/i.test(text) ? URL.parse(`http://[${text}]`)?.hostname.slice(1, -1) : undefined;
  const words = /^::ffff:(\w+):(\w+)$/.exec(host ?? "")?.slice(1).map((word) => Number.parseInt(word, 16));
  return words?.flatMap((word) => [word >> 8, word & 0xff]).join(".") ?? host;
}
