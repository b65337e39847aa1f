/** Addresses of other servers' ports for leaf nodes. */
import { hostPort } from "../../../protocol/addresses.ts";

/** Where leaves connect unless told otherwise. */
const USUAL_PORT = 7422;

export interface LeafUrl {
  readonly host: string;
  readonly port: number;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** Whether the URL asks for encryption. */
  readonly tls: boolean;
}

/** A hub as it stands in a configuration: `nats-leaf://[user:password@]host[:port]`. Throws RangeError when it is none. */
export function parseLeafUrl(text: string): LeafUrl {
  const url = urlOf(text.includes("://") ? text : `nats-leaf://${text}`);
  if (url === undefined) {
    throw new RangeError(`${JSON.stringify(text)} is no URL of a hub: write nats-leaf://host:port`);
  }
  const user = url.username === "" ? undefined : decodeURIComponent(url.username);
  return {
    ...addressIn(url),
    user,
    password: url.password === "" ? undefined : decodeURIComponent(url.password),
    tls: url.protocol === "tls:",
  };
}

/** `host:port` as a hub tells it; `undefined` when it is none. */
export function parseLeafAddress(text: string): LeafUrl | undefined {
  const url = urlOf(`nats-leaf://${text}`);
  return url === undefined ? undefined : { ...addressIn(url), user: undefined, password: undefined, tls: false };
}

/** `host:port`, as log lines and comparisons want it. */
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
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port) || USUAL_PORT };
}
