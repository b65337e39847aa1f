/** Addresses of other servers' route ports. */
import { hostPort } from "../../../protocol/addresses.ts";

/** One server to dial. */
export interface RouteUrl {
  readonly host: string;
  readonly port: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** Whether it is configured rather than discovered. */
  readonly configured: boolean;
}

/** Parses a configured route: `nats-route://[user:password@]host:port`. Throws RangeError if it is invalid. */
export function parseRouteUrl(text: string): RouteUrl {
  const url = urlOf(text);
  if (url === undefined) {
    throw new RangeError(`${JSON.stringify(text)} is no URL of a route: write nats-route://host:port`);
  }
  const user = url.username === "" ? undefined : decodeURIComponent(url.username);
  return {
    ...addressIn(url),
    user,
    password: user === undefined ? undefined : decodeURIComponent(url.password),
    configured: true,
  };
}

/** Parses the address in gossip. Returns `undefined` if it is invalid. */
export function parseGossipAddress(text: string): { host: string; port: number } | undefined {
  const url = urlOf(text);
  return url === undefined ? undefined : addressIn(url);
}

/** Whether a host is an address, and not a name. */
export function isAddress(host: string): boolean {
  return host.includes(":") || /^\d+\.\d+\.\d+\.\d+$/.test(host);
}

/** `advertise` with a port; `undefined` when nothing is to be advertised. */
export function advertised(advertise: string | undefined, port: number): string | undefined {
  if (advertise === undefined || advertise === "") return undefined;
  const address = parseGossipAddress(advertise);
  return address === undefined ? hostPort(advertise, port) : nameOf(address);
}

/** Returns `host:port`. */
export function nameOf(url: { readonly host: string; readonly port: number }): string {
  return hostPort(url.host, url.port);
}

function urlOf(text: string): URL | undefined {
  try {
    const url = new URL(text.includes("://") ? text : `nats-route://${text}`);
    return url.hostname === "" || url.port === "" ? undefined : url;
  } catch {
    return undefined;
  }
}

function addressIn(url: URL): { host: string; port: number } {
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) };
}
