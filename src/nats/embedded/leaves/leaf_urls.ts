/** The URLs of hubs. */
import { hostPort } from "../../../protocol/addresses.ts";

/** The default leaf port. */
const USUAL_PORT = 7422;
const WEB_PORTS: ReadonlyMap<string, number> = new Map([["ws:", 80], ["wss:", 443]]);
/** A WebSocket request whose path ends in this comes from a leaf node. */
export const WEB_SOCKET_PATH = "/leafnode";
/** nats-server puts all its pending output into one WebSocket message, which is 64 MiB at most by default. */
export const MAX_WEB_SOCKET_MESSAGE = 80 * 1024 * 1024;

export interface LeafUrl {
  readonly host: string;
  readonly port: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** Whether the URL asks for encryption. */
  readonly tls: boolean;
  /** The path to request, for a `ws://` or `wss://` URL. */
  readonly webSocketPath?: string;
}

/** Parses a configured URL, such as `nats-leaf://[user:password@]host[:port]`. Throws RangeError if it is invalid. */
export function parseLeafUrl(text: string): LeafUrl {
  const url = urlOf(text.includes("://") ? text : `nats-leaf://${text}`);
  if (url === undefined) {
    throw new RangeError(`${JSON.stringify(text)} is no URL of a hub: write nats-leaf://host:port`);
  }
  const user = url.username === "" ? undefined : decodeURIComponent(url.username);
  const isWebSocket = url.protocol === "ws:" || url.protocol === "wss:";
  return {
    ...addressIn(url),
    ...(isWebSocket ? { webSocketPath: url.pathname.replace(/\/+$/, "") + WEB_SOCKET_PATH } : {}),
    user,
    password: url.password === "" ? undefined : decodeURIComponent(url.password),
    tls: url.protocol === "tls:" || url.protocol === "wss:",
  };
}

/** Parses a `host:port` that a hub advertises. Returns `undefined` if it is invalid. */
export function parseLeafAddress(text: string): LeafUrl | undefined {
  const url = urlOf(`nats-leaf://${text}`);
  return url === undefined ? undefined : { ...addressIn(url), user: undefined, password: undefined, tls: false };
}

/** Returns `host:port`. */
export function nameOf({ host, port }: LeafUrl): string {
  return hostPort(host, port);
}

function urlOf(text: string): URL | undefined {
  try {
    const url = new URL(text);
    return url.hostname === "" ? undefined : url;
  } catch {
    return undefined;
  }
}

function addressIn(url: URL): { host: string; port: number } {
  return {
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: Number(url.port) || (WEB_PORTS.get(url.protocol) ?? USUAL_PORT),
  };
}
