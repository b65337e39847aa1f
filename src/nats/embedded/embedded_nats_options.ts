/** What the embedded NATS server can be told, and what it assumes. */
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import type { Address, TlsOptions } from "../../ports/network.ts";
import type { SharingAccount } from "../../protocol/account_sharing.ts";
import type { SubjectMapping } from "../../protocol/subject_mappings.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";

/** Which subjects a user may publish or subscribe to. Entries for subscribing may be `subject queue`. */
export interface SubjectRules {
  /** Absent or empty: everything that is not denied. */
  readonly allow?: readonly string[];
  /** Wins over `allow`. */
  readonly deny?: readonly string[];
}

/** Replies that a user may send although its publish rules do not allow them. */
export interface ResponseRules {
  /** How many for each request; 1 by default. */
  readonly max?: number;
  /** For how long after the request; 2 minutes by default. */
  readonly expires?: Millis;
}

export interface PermissionRules {
  readonly publish?: SubjectRules;
  readonly subscribe?: SubjectRules;
  /** When set and `publish` is not, only replies may be published. */
  readonly responses?: ResponseRules;
}

export interface UserOptions {
  readonly user: string;
  /** Plain or bcrypt; absent for users that only a certificate proves. */
  readonly password?: string;
  readonly permissions?: PermissionRules;
  /** Name of one of the configured accounts. */
  readonly account?: string;
  /** Whether it may only come by other kinds of connections than those that it is asked about for. */
  readonly barred?: boolean;
}

export interface NkeyUserOptions {
  /** The user's public key, `U…`. */
  readonly nkey: string;
  readonly permissions?: PermissionRules;
  readonly account?: string;
  /** As {@link UserOptions.barred}. */
  readonly barred?: boolean;
}

/** Who may connect. Without anything in it: every client. */
export interface AuthorizationOptions {
  /** The single user. */
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  readonly users?: readonly UserOptions[];
  readonly nkeys?: readonly NkeyUserOptions[];
  /** For users without permissions of their own. */
  readonly defaultPermissions?: PermissionRules;
  /**
   * Subjects for few: a user with permissions may publish there only where these name them, or allow all there is. Neither
   * concerns the user as whom this process logs in.
   */
  readonly reserved?: string;
  /** A configured user that connections without credentials become. */
  readonly noAuthUser?: string;
  /** How long a connection may take to send CONNECT; 2 s by default, `tls.timeout` + 1 s with TLS. */
  readonly timeout?: Millis;
}

/** What a TLS session must show beside a valid handshake. */
export interface TlsRules {
  /** Digests of public keys, as in `PeerCertificate`: the other side must have one of them. */
  readonly pinnedCerts?: readonly string[];
  /** Suites of TLS 1.2 that may be used, as Go names them; absent: all that the runtime has. */
  readonly cipherSuites?: readonly string[];
}

export interface ClientTlsOptions extends TlsOptions, TlsRules {
  /** The user is the one whom the client's certificate names. Implies `verify`. */
  readonly verifyAndMap?: boolean;
  /** TLS before INFO: always, or for those who begin it within so many milliseconds. */
  readonly handshakeFirst?: boolean | Millis;
  /** Plain connections are welcome as well. */
  readonly allowNonTls?: boolean;
  /** Connections taken within a second; 0 (the default): no limit. */
  readonly connectionRateLimit?: number;
}

/** TLS between servers: certificates are asked for on both sides. */
export interface RouteTlsOptions extends TlsOptions, TlsRules {
  /** Servers that are dialed need not prove who they are. */
  readonly insecure?: boolean;
  /** A server may dial in when its certificate names the routes' user, whatever else it says. */
  readonly verifyAndMap?: boolean;
  /** A server may dial in when its certificate names the host of a configured route. */
  readonly knownUrlsOnly?: boolean;
}

/** A subject space besides the global one; its limits are absent where there is none. Its imports must be possible. */
export interface AccountOptions extends SharingAccount {
  /** Without faults, as `mappingFault` finds them. */
  readonly mappings?: readonly SubjectMapping[];
  readonly maxConnections?: number;
  /** Leaf connections, which count among the others as well. */
  readonly maxLeafNodes?: number;
  /** Per connection. */
  readonly maxSubscriptions?: number;
  /** Bytes. */
  readonly maxPayload?: number;
  /** What the account's JWT grants of JetStream, and the names of the quotas that it sets. Absent without a JWT. */
  readonly jetStream?: { readonly enabled: boolean; readonly quotas: readonly string[] };
  /** The operator's word for all this, where there is one. */
  readonly jwt?: string;
}

/** The mesh with other servers. */
export interface ClusterOptions {
  readonly name?: string;
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** `host:port` to be reached at. */
  readonly advertise?: string;
  /** Keeps the client URLs of this server out of what clients learn. */
  readonly noAdvertise?: boolean;
  /** Servers to dial: `nats-route://[user:password@]host:port`. */
  readonly routes?: readonly string[];
  /** Attempts for routes learned from others, beyond the first. */
  readonly connectRetries?: number;
  /** Failed attempts between two log lines: of a route that was never up (3600 by default), and of a lost one (1). */
  readonly reportFailures?: { readonly first: number; readonly again: number };
  readonly authorization?: { readonly user: string; readonly password: string; readonly timeout?: Millis };
  readonly permissions?: { readonly import?: SubjectRules; readonly export?: SubjectRules };
  readonly tls?: RouteTlsOptions;
}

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

/** The port for leaf nodes: other servers that connect as a client would, and pass on what theirs want and say. */
export interface LeafPortOptions {
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** `host[:port]` that leaves are told instead. */
  readonly advertise?: string;
  /** Leaves of the cluster's other servers are not told of this one. */
  readonly noAdvertise?: boolean;
  readonly tls?: ClientTlsOptions;
  /** Who may connect, and to which account. */
  readonly authorization: AuthorizationOptions;
  /** For leaf nodes that arrive on the WebSocket port; `authorization` by default. */
  readonly webSocketAuthorization?: AuthorizationOptions;
  /** `s2_auto` by default. */
  readonly compression?: LeafCompression;
  /** True if the port has no users of its own, so that `authorization` is that of clients. */
  readonly usesClientCredentials?: boolean;
  /** The account of those whose user has none; absent: the global one. */
  readonly account?: string;
  /** The oldest release of nats-server that may connect, e.g. `2.9.0`. */
  readonly minVersion?: string;
}

/** A hub that this server is a leaf node of. */
export interface LeafRemoteOptions {
  /** `nats-leaf://[user:password@]host:port`, or `tls://`, `ws://` or `wss://`, of its servers; one of them is connected to. */
  readonly urls: readonly string[];
  /** Keeps to the order of `urls`. */
  readonly inOrder?: boolean;
  /** The account here that is connected with the one there; absent: the global one. */
  readonly account?: string;
  /** How this server says who it is, where the URL does not. */
  readonly login?: LeafLogin;
  /** Absent: TLS where the other side asks for it, with the authorities of this machine. */
  readonly tls?: RouteTlsOptions & { readonly handshakeFirst?: boolean };
  /** Subjects whose messages are not taken from there. */
  readonly denyImports?: readonly string[];
  /** Subjects whose messages are not sent there. */
  readonly denyExports?: readonly string[];
  /** This server is the hub, although it dials. */
  readonly isHub?: boolean;
  /** `s2_auto` by default. */
  readonly compression?: LeafCompression;
  /** Whether to offer compression on WebSocket; by default, if `compression` asks for it. */
  readonly webSocketCompression?: boolean;
  readonly proxy?: LeafProxyOptions;
  /** How long the hub may take to send INFO, in addition to the time for TLS; 5 s by default. */
  readonly firstInfoTimeout?: Millis;
}

/** A key or a credentials file as its owner uses it. */
export interface LeafLogin {
  /** The text that the key is in: with another one, this is another login. */
  readonly source: string;
  /** What CONNECT says to a hub that gives this challenge: `nkey`, `jwt` and `sig`. */
  answer(nonce: string): Readonly<Record<string, unknown>>;
}

/** Both sides of leaf connections. */
export interface LeafNodeOptions {
  readonly port?: LeafPortOptions;
  readonly remotes?: readonly LeafRemoteOptions[];
  /** Before a hub is dialed again; more after each failure. 1 s by default. */
  readonly reconnectDelay?: Millis;
  /** As {@link ClusterOptions.reportFailures}. */
  readonly reportFailures?: { readonly first: number; readonly again: number };
}

/** The pages whose scripts may connect. Programs name no page, and may. */
export interface OriginRules {
  /** Allows only pages with the scheme, host and port of the request. */
  readonly sameOrigin?: boolean;
  /** Only pages from these, as `https://host[:port]`; absent or empty: from anywhere. */
  readonly allowedOrigins?: readonly string[];
}

/** Names of the cookies in which browsers bring what CONNECT leaves out. */
export interface CredentialCookies {
  readonly jwt?: string;
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
}

/** The port for clients in browsers, which speak WebSocket. */
export interface WebSocketPortOptions extends OriginRules {
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** `host[:port]` that clients are told instead. */
  readonly advertise?: string;
  /** Absent: connections are not encrypted. */
  readonly tls?: ClientTlsOptions;
  /** Compresses messages, with clients that can do so. */
  readonly compression?: boolean;
  /** How long a client may take to get to its INFO; 5 s by default. */
  readonly handshakeTimeout?: Millis;
  /** Who may connect here; absent: the same as elsewhere. */
  readonly authorization?: AuthorizationOptions;
  readonly cookies?: CredentialCookies;
}

/** Where the tokens of accounts are kept. */
export interface AccountResolver {
  /** An account's token by its public key; `undefined`: there is none. */
  fetch(account: string): Awaitable<string | undefined>;
}

/** Accounts' tokens on this server's disk. */
export interface AccountStore {
  /** Whether others keep them all, and this server those that it needs. */
  readonly isCache: boolean;
  readonly allowsDelete: boolean;
  /** Between two requests for what others have; 1 minute by default. */
  readonly interval?: Millis;
  /** How long others may take to answer for an account; 1.9 s by default. */
  readonly timeout?: Millis;
  /** The accounts' public keys. */
  keys(): readonly string[];
  get(account: string): string | undefined;
  /** Throws when it cannot be kept. */
  put(account: string, jwt: string): void;
  remove(account: string): void;
}

/** Those whose tokens say which accounts and users there are, instead of `authorization` and `accounts`. */
export interface OperatorOptions {
  /** Public keys that sign accounts. */
  readonly keys: readonly string[];
  /** Those of them whose accounts sign users with signing keys only. */
  readonly strictKeys?: readonly string[];
  readonly resolver: AccountResolver;
  /** Where servers of a cluster keep the accounts' tokens themselves, and exchange them. */
  readonly store?: AccountStore;
  /** The only accounts whose users may connect; absent: all. */
  readonly pinnedAccounts?: readonly string[];
}

export interface EmbeddedNatsOptions {
  /** Address to listen on, e.g. `0.0.0.0`. */
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** The server id when absent. Unique in a cluster. */
  readonly serverName?: string;
  /** What INFO says of the version; clients judge features by it. */
  readonly version?: string;
  /** `host[:port]` that clients are told instead of where this server listens. */
  readonly clientAdvertise?: string;
  /** This machine's addresses, told to clients of a cluster when `host` stands for all of them. */
  readonly localAddresses?: readonly string[];
  /** Bytes; 1 MiB by default. */
  readonly maxPayload?: number;
  /** Bytes of a command's arguments; 4096 by default. */
  readonly maxControlLine?: number;
  /** Unsent bytes of one client at which it is dropped; 64 MiB by default. */
  readonly maxPending?: number;
  /** 65536 by default; 0 or less: no limit. */
  readonly maxConnections?: number;
  /** Per connection; 0 (the default): no limit. */
  readonly maxSubscriptions?: number;
  /** Tokens in a subscription's subject; 0 (the default): no limit. */
  readonly maxSubTokens?: number;
  /** 2 minutes by default. */
  readonly pingInterval?: Millis;
  /** Pings that may stay unanswered; 2 by default. */
  readonly pingMax?: number;
  /** How long one write may be stuck; 10 s by default. */
  readonly writeDeadline?: Millis;
  /** Over how long a lame duck's clients are closed; 2 minutes by default. */
  readonly lameDuckDuration?: Millis;
  /** How long a lame duck waits before it closes the first; 10 s by default. */
  readonly lameDuckGracePeriod?: Millis;
  /** Bytes of a payload that the log shows at trace level; 0 (the default): all. */
  readonly maxTracedMsgLen?: number;
  /** Closed connections that are remembered for monitoring; 10,000 by default. */
  readonly maxClosedClients?: number;
  /** Bytes on their way to another server of the cluster, which are kept until that has them; at least 2 MiB. */
  readonly maxUnconfirmed?: number;
  readonly authorization?: AuthorizationOptions;
  readonly operators?: OperatorOptions;
  /** Users name theirs. */
  readonly accounts?: readonly AccountOptions[];
  /** Takes and gives no headers. */
  readonly noHeaderSupport?: boolean;
  /** Clients are told that there is JetStream. */
  readonly jetstream?: boolean;
  readonly tls?: ClientTlsOptions;
  readonly cluster?: ClusterOptions;
  readonly leafNodes?: LeafNodeOptions;
  /** The name by which JetStream clients beyond leaf connections ask for this server's. */
  readonly jetstreamDomain?: string;
  readonly webSocket?: WebSocketPortOptions;
  /** What this process uses, for the pages that say so: resident bytes, processors, per cent of one processor. */
  readonly usage?: () => { readonly memory: number; readonly cores: number; readonly cpu: number };
  /** What the operator calls this server, for the pages that say so. */
  readonly serverTags?: readonly string[];
  /** The name of the account for the server's own matters, for the pages that say so. */
  readonly systemAccount?: string;
  /** Nobody connects to this server; only its pages are wanted. */
  readonly unused?: boolean;
  /** Where monitoring is served, for the pages that say so. */
  readonly http?: { readonly address?: Address; readonly secureAddress?: Address; readonly basePath?: string };
}

/** Limits with their defaults filled in. */
export interface Limits {
  maxPayload: number;
  maxControlLine: number;
  maxPending: number;
  maxConnections: number;
  maxSubscriptions: number;
  maxSubTokens: number;
  pingInterval: Millis;
  pingMax: number;
  writeDeadline: Millis;
  lameDuckDuration: Millis;
  lameDuckGracePeriod: Millis;
  maxTracedMsgLen: number;
  maxClosedClients: number;
  maxUnconfirmed: number;
  authTimeout: Millis;
  tlsTimeout: Millis;
}

/** Whether clients have to show a certificate. */
export function demandsCertificates(tls: ClientTlsOptions | undefined): boolean {
  return tls?.verify === true || tls?.verifyAndMap === true;
}

/** What holds where the options are silent. */
export function limitsOf(options: EmbeddedNatsOptions): Limits {
  const tlsTimeout = options.tls?.timeout ?? 2_000;
  return {
    maxPayload: options.maxPayload ?? 1_048_576,
    maxControlLine: options.maxControlLine ?? 4_096,
    maxPending: options.maxPending ?? 67_108_864,
    maxConnections: options.maxConnections ?? 65_536,
    maxSubscriptions: options.maxSubscriptions ?? 0,
    maxSubTokens: options.maxSubTokens ?? 0,
    pingInterval: options.pingInterval ?? 120_000,
    pingMax: options.pingMax ?? 2,
    writeDeadline: options.writeDeadline ?? 10_000,
    lameDuckDuration: options.lameDuckDuration ?? 120_000,
    lameDuckGracePeriod: options.lameDuckGracePeriod ?? 10_000,
    maxTracedMsgLen: options.maxTracedMsgLen ?? 0,
    maxClosedClients: options.maxClosedClients ?? 10_000,
    maxUnconfirmed: options.maxUnconfirmed ?? bufferSizes().unconfirmed,
    authTimeout: options.authorization?.timeout ?? (options.tls === undefined ? 2_000 : tlsTimeout + 1_000),
    tlsTimeout,
  };
}
