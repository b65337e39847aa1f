/** The options of leaf connections: the port that accepts them, and the hubs that this server dials. */
import type { Address } from "../../ports/network.ts";
import type { Millis } from "../../protocol/units.ts";
import type { AuthorizationOptions, ClientTlsOptions, RouteTlsOptions } from "./embedded_nats_options.ts";

/** S2 compression of a leaf connection. All modes that compress use the same encoder. */
export interface LeafCompression {
  readonly mode: "off" | "accept" | "s2_auto" | "s2_fast" | "s2_better" | "s2_best";
  /** `s2_auto` compresses above this round-trip time; 10 ms by default. */
  readonly rttThreshold?: Millis;
}

/** An HTTP proxy that supports CONNECT. */
export interface LeafProxyOptions extends Address {
  readonly username?: string;
  readonly password?: string;
  /** How long the proxy may take to open the tunnel; 10 s by default. */
  readonly timeout?: Millis;
}

/**
 * The port for leaf nodes: servers that connect as a client would, and forward their clients' interest and messages.
 */
export interface LeafPortOptions {
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** The `host[:port]` that leaf nodes are told to dial. */
  readonly advertise?: string;
  /** Hides this port from the leaf nodes of the cluster's other servers. */
  readonly noAdvertise?: boolean;
  readonly tls?: ClientTlsOptions;
  /** The credentials that are accepted, and their accounts. */
  readonly authorization: AuthorizationOptions;
  /** For leaf nodes that arrive on the WebSocket port; `authorization` by default. */
  readonly webSocketAuthorization?: AuthorizationOptions;
  /** `s2_auto` by default. */
  readonly compression?: LeafCompression;
  /** True if the port has no users of its own, so that `authorization` is that of clients. */
  readonly usesClientCredentials?: boolean;
  /** The account for users that are not bound to one; the global account by default. */
  readonly account?: string;
  /** The oldest release of nats-server that may connect, e.g. `2.9.0`. */
  readonly minVersion?: string;
  /** Tells no leaf node of the interest beyond other leaf connections. */
  readonly isolates?: boolean;
}

/** A hub that this server is a leaf node of. */
export interface LeafRemoteOptions {
  /** `nats-leaf://[user:password@]host:port`, or `tls://`, `ws://` or `wss://`, of its servers; one of them is connected to. */
  readonly urls: readonly string[];
  /** Tries `urls` in order, instead of beginning at a random one. */
  readonly inOrder?: boolean;
  /** The local account that is connected; the global account by default. */
  readonly account?: string;
  /** Credentials other than those in the URL. */
  readonly login?: LeafLogin;
  /** If absent, TLS is used when the hub requires it, with the system's certificate authorities. */
  readonly tls?: RouteTlsOptions & { readonly handshakeFirst?: boolean };
  /** Subjects that are not accepted from the hub. */
  readonly denyImports?: readonly string[];
  /** Subjects that are not sent to the hub. */
  readonly denyExports?: readonly string[];
  /** This server acts as the hub, although it dials. */
  readonly isHub?: boolean;
  /** `s2_auto` by default. */
  readonly compression?: LeafCompression;
  /** Whether to offer compression on WebSocket; by default, if `compression` asks for it. */
  readonly webSocketCompression?: boolean;
  readonly proxy?: LeafProxyOptions;
  /** How long the hub may take to send INFO, in addition to the time for TLS; 5 s by default. */
  readonly firstInfoTimeout?: Millis;
  /** Does not tell the hub of the interest beyond this server's other leaf connections. */
  readonly isIsolated?: boolean;
  /** Asks the hub to do the same. */
  readonly wantsIsolation?: boolean;
  /** Dials only `urls`, and not the other servers that the hub names. */
  readonly ignoresDiscoveredServers?: boolean;
}

/** An nkey seed or a credentials file. */
export interface LeafLogin {
  /** The text that contains the key. A reload compares it to detect a change. */
  readonly source: string;
  /** Returns the `nkey`, `jwt` and `sig` of CONNECT for the hub's nonce. */
  respond(nonce: string): Readonly<Record<string, unknown>>;
}

/** Both sides of leaf connections. */
export interface LeafNodeOptions {
  readonly port?: LeafPortOptions;
  readonly remotes?: readonly LeafRemoteOptions[];
  /** The delay before a hub is dialed again, which grows with each failure; 1 s by default. */
  readonly reconnectDelay?: Millis;
  /** As {@link ClusterOptions.reportFailures}. */
  readonly reportFailures?: { readonly first: number; readonly again: number };
}
