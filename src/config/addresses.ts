/** Parses `host:port` addresses and URLs, with Go's error texts. */
import { ConfigError, quoted } from "./language/mod.ts";

export interface Address {
  readonly host: string;
  readonly port: string;
}

/**
 * Splits at the last colon; brackets around an IPv6 address are removed. Throws `address x: missing port in address`
 * and the like.
 */
export function splitHostPort(address: string): Address {
  const fault = (reason: string): ConfigError =>
    new ConfigError(address === "" ? reason : `address ${address}: ${reason}`);
  const colon = address.lastIndexOf(":");
  if (colon === -1) throw fault("missing port in address");
  if (address.startsWith("[")) {
    const end = address.indexOf("]");
    if (end === -1) throw fault("missing ']' in address");
    if (end + 1 === address.length) throw fault("missing port in address");
    if (end + 1 !== colon) {
      throw fault(address[end + 1] === ":" ? "too many colons in address" : "missing port in address");
    }
    return { host: address.slice(1, end), port: address.slice(colon + 1) };
  }
  if (address.slice(0, colon).includes(":")) throw fault("too many colons in address");
  return { host: address.slice(0, colon), port: address.slice(colon + 1) };
}

/** Parses a listen address `host:port`. `host` may be empty, and port 0 means any free port. Throws a ConfigError. */
export function parseListenAddress(text: string): { readonly host: string; readonly port: number } {
  const { host, port } = splitHostPort(text);
  if (!/^\d{1,5}$/.test(port) || Number(port) > 65_535) {
    throw new ConfigError(`address ${text}: ${quoted(port)} is no port: give a number up to 65535`);
  }
  return { host, port: Number(port) };
}

/** The parts of a URL that routes need. */
export interface NatsUrl extends Address {
  readonly user: string;
  /** `undefined` if the URL has no password. */
  readonly password: string | undefined;
  readonly hasUser: boolean;
  /** `host:port` as written. */
  readonly address: string;
}

/** Parses a URL; a missing host or port is empty. Throws a ConfigError `parse "...": ...` if the URL is malformed. */
export function parseNatsUrl(text: string): NatsUrl {
  const refusal = refusalOfUrl(text);
  if (refusal !== undefined) throw new ConfigError(`parse ${quoted(text)}: ${refusal}`);
  const authority = AUTHORITY.exec(text)?.[1] ?? "";
  const at = authority.lastIndexOf("@");
  const info = at === -1 ? "" : authority.slice(0, at);
  const address = authority.slice(at + 1);
  const colon = info.indexOf(":");
  const port = PORT.exec(address)?.[0] ?? "";
  return {
    user: unescaped(colon === -1 ? info : info.slice(0, colon)),
    password: colon === -1 ? undefined : unescaped(info.slice(colon + 1)),
    hasUser: at !== -1,
    address,
    host: address.slice(0, address.length - port.length).replace(/^\[(.*)\]$/, "$1"),
    port: port.slice(1),
  };
}

const AUTHORITY = /^[A-Za-z][A-Za-z0-9+.-]*:\/\/([^/?#]*)/;
const PORT = /:\d*$/;

function refusalOfUrl(text: string): string | undefined {
  // deno-lint-ignore no-control-regex
  if (/[\u0000-\u001f\u007f]/.test(text)) return "net/url: invalid control character in URL";
  if (text.startsWith(":")) return "missing protocol scheme";
  const escape = /%(?![0-9a-fA-F]{2})/.exec(text);
  if (escape !== null) return `invalid URL escape ${quoted(text.slice(escape.index, escape.index + 3))}`;
  const authority = AUTHORITY.exec(text)?.[1];
  if (authority === undefined) return refusalOfScheme(text);
  const address = authority.slice(authority.lastIndexOf("@") + 1);
  const bracket = address.startsWith("[") ? address.indexOf("]") : -1;
  if (address.startsWith("[") && bracket === -1) return "missing ']' in host";
  const tail = address.slice(bracket + 1);
  const colon = bracket === -1 ? tail.lastIndexOf(":") : 0;
  const after = colon === -1 ? "" : tail.slice(colon);
  return after === "" || /^:\d*$/.test(after) ? undefined : `invalid port ${quoted(after)} after host`;
}

/** Text without `scheme://` is a path, whose first segment may contain a colon only if it ends a scheme. */
function refusalOfScheme(text: string): string | undefined {
  const first = text.split("/")[0] ?? "";
  if (!first.includes(":") || /^[A-Za-z][A-Za-z0-9+.-]*:/.test(text)) return undefined;
  return "first path segment in URL cannot contain colon";
}

/** Decodes percent escapes. Returns the text unchanged if they are not valid UTF-8. */
function unescaped(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** What is wrong with a route URL. */
export function refusalOfRoute(route: string): string | undefined {
  try {
    parseNatsUrl(route);
    return undefined;
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    return `error parsing route url [${quoted(route)}]`;
  }
}
