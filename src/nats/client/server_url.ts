/** URLs of NATS servers: as the operator writes them, and as servers announce each other. */
import { NatsFailed } from "./errors.ts";

/** The credentials for one server. */
export type Login = { readonly user: string; readonly password: string } | { readonly token: string };

export interface ServerUrl {
  /** In lower case, an IPv6 address without its brackets. */
  readonly host: string;
  readonly port: number;
  /** Whether the scheme demands TLS. */
  readonly secure: boolean;
  readonly login?: Login;
}

const DEFAULT_PORT = 4222;

/**
 * Returns the URLs in the value of `-nats_server`. A single URL must be `scheme://host:port`, and its scheme becomes
 * `nats`; with an `@` or a comma the parts are kept as they are. Throws NatsFailed `BAD_URL` with the Go server's
 * texts.
 */
export function serverUrls(text: string): string[] {
  if (text.includes("@") || text.includes(",")) {
    return text.split(",").map((url) => url.trim()).filter((url) => url !== "");
  }
  const at = text.indexOf("://");
  if (at < 0) throw new NatsFailed("BAD_URL", `malformed url: ${text}`);
  const address = text.slice(at + 3);
  const colon = address.lastIndexOf(":");
  if (colon < 0 || colon < address.lastIndexOf("]")) {
    throw new NatsFailed("BAD_URL", `address ${address}: missing port in address`);
  }
  if (address.slice(0, colon).includes(":") && !address.startsWith("[")) {
    throw new NatsFailed("BAD_URL", `address ${address}: too many colons in address`);
  }
  return [`nats://${address}`];
}

/** Returns the URL with user, password and token hidden, for the log. */
export function redactedUrl(url: string): string {
  return url.replace(/^([a-z]+:\/\/)?.*@/is, "$1[REDACTED]@");
}

/** Reads one URL, whose scheme and port may be missing. Throws NatsFailed `BAD_URL`. */
export function parseServerUrl(text: string): ServerUrl {
  const whole = text.includes("://") ? text : `nats://${text}`;
  try {
    const url = new URL(whole);
    if (url.hostname === "") throw new Error("no host");
    const login = loginIn(whole);
    return {
      host: plainHost(url.hostname),
      port: Number(url.port || DEFAULT_PORT),
      secure: url.protocol === "tls:",
      ...(login === undefined ? {} : { login }),
    };
  } catch {
    // The cause is omitted, because it would show the secrets.
    throw new NatsFailed("BAD_URL", `nats: ${JSON.stringify(redactedUrl(text))} is no URL of a NATS server`);
  }
}

/** As in the Go client, a user without a password is a token; `user:@` has an empty one. */
function loginIn(url: string): Login | undefined {
  const authority = /^[^:]*:\/\/([^/?#]*)@/.exec(url)?.[1];
  if (authority === undefined) return undefined;
  const colon = authority.indexOf(":");
  if (colon < 0) return { token: decodeURIComponent(authority) };
  return {
    user: decodeURIComponent(authority.slice(0, colon)),
    password: decodeURIComponent(authority.slice(colon + 1)),
  };
}

/** Returns a host in the form that resolvers and certificates use. */
function plainHost(host: string): string {
  if (host.startsWith("[")) return host.slice(1, -1);
  try {
    return new URL(`http://${host}`).hostname;
  } catch {
    // A name that URLs do not allow, such as `nats.1`, is left to the resolver.
    return host.toLowerCase();
  }
}
