/** The options of the embedded NATS server, and their defaults. */
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import type { AccountTrace } from "../../protocol/accounts/account_trace.ts";
import type { Address, TlsOptions } from "../../ports/network.ts";
import type { ImportingAccount } from "../../protocol/accounts/imports_exports.ts";
import type { SubjectMapping } from "../../protocol/subjects/subject_mappings.ts";
import type { SubjectAccess } from "../../protocol/subjects/topic_rules.ts";
import type { NatsLimits } from "../../protocol/nats_limits.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import type { AccountLimits } from "../../protocol/jetstream/account_limits.ts";
import type { LeafNodeOptions } from "./leaf_options.ts";
import type { MqttOptions } from "./mqtt_options.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";

export type * from "./leaf_options.ts";

/** Which subjects a user may publish or subscribe to. Entries for subscribing may be `subject queue`. */
export interface SubjectRules {
  /** Absent or empty: everything that is not denied. */
  readonly allow?: readonly string[];
  /** Takes precedence over `allow`. */
  readonly deny?: readonly string[];
}

/** Replies that a user may send although its publish rules do not allow them. */
export interface ResponseRules {
  /** The number of replies per request; 1 by default. */
  readonly max?: number;
  /** How long after the request a reply is allowed; 2 minutes by default. */
  readonly expires?: Millis;
}

export interface PermissionRules {
  readonly publish?: SubjectRules;
  readonly subscribe?: SubjectRules;
  /** When set and `publish` is not, only replies may be published. */
  readonly responses?: ResponseRules;
  /** Rules that each message must pass too. They refuse no subscription. */
  readonly ordered?: readonly SubjectAccess[];
}

export interface UserOptions {
  readonly user: string;
  /** Plain or hashed; absent for a user who is identified by a certificate alone. */
  readonly password?: string;
  readonly permissions?: PermissionRules;
  /** Name of one of the configured accounts. */
  readonly account?: string;
  /** Whether the user cannot log in on the port that these options are for. */
  readonly barred?: boolean;
  /** Whether the user can log in only where a certificate selects it. */
  readonly needsCertificate?: boolean;
  /** Whether the user must connect through a trusted proxy, also if an auth callout admits it. */
  readonly proxyRequired?: boolean;
}

export interface NkeyUserOptions {
  /** The user's public key, `U...`. */
  readonly nkey: string;
  readonly permissions?: PermissionRules;
  readonly account?: string;
  /** As {@link UserOptions.barred}. */
  readonly barred?: boolean;
  readonly proxyRequired?: boolean;
}

/** Auth callout from a configuration file. */
export interface CalloutOptions {
  /** The public key that signs responses and users. */
  readonly issuer: string;
  /** The account of the service. */
  readonly account: string;
  /** The service's own users, which log in without a callout. */
  readonly authUsers: readonly string[];
  /** Unless empty, configured users of other accounts log in without a callout. */
  readonly allowedAccounts: readonly string[];
  /** The service's public curve key; empty if requests are not encrypted. */
  readonly xkey: string;
}

export interface ProxyOptions {
  /** The public keys of the trusted proxies; the same on all ports. */
  readonly trusted: readonly string[];
  /** Whether every connection to the port must pass one of them. */
  readonly isRequired: boolean;
}

/** The credentials that are accepted. If it is empty, every client may connect. */
export interface AuthorizationOptions {
  readonly callout?: CalloutOptions;
  readonly proxies?: ProxyOptions;
  /** In operator mode, the bearer JWT for connections that present none. */
  readonly defaultSentinel?: string;
  /** The single user. */
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  readonly users?: readonly UserOptions[];
  readonly nkeys?: readonly NkeyUserOptions[];
  /** For users without permissions of their own. */
  readonly defaultPermissions?: PermissionRules;
  /**
   * Subjects that a user with permissions may publish to only if these name them or allow everything. The user of the
   * in-process buses is exempt.
   */
  readonly reserved?: string;
  /** The configured user that connections without credentials log in as. */
  readonly noAuthUser?: string;
  /** Without `noAuthUser`: admits connections without credentials, as no user. */
  readonly anonymous?: Pick<UserOptions, "account">;
  /** Whether a connection with wrong credentials is admitted as one without any. */
  readonly ignoresWrongLogins?: boolean;
  /** Whether credentials are required even if none are configured here. */
  readonly isClosed?: boolean;
  /** The common name of a certificate selects the user. With `unlisted` it need not be one of `users`. */
  readonly commonNames?: { readonly unlisted?: Pick<UserOptions, "account"> };
  /** A login without a secret needs a verified certificate that meets these rules. */
  readonly certificateRules?: Pick<ClientTlsOptions, "pinnedCerts" | "authorities">;
  /** How long a connection may take to send CONNECT; 2 s by default, `tls.timeout` + 1 s with TLS. */
  readonly timeout?: Millis;
}

/** Requirements on a TLS session, in addition to a valid handshake. */
export interface TlsRules {
  /** Digests of public keys, as in `PeerCertificate`. The peer must have one of them. */
  readonly pinnedCerts?: readonly string[];
  /** The allowed TLS 1.2 cipher suites, by their Go names; absent for all that the runtime has. */
  readonly cipherSuites?: readonly string[];
  readonly needsTls13?: boolean;
}

export interface ClientTlsOptions extends TlsOptions, TlsRules {
  /** Takes the user from the client's certificate. Implies `verify`. */
  readonly verifyAndMap?: boolean;
  /** TLS precedes INFO: always, or for clients that begin it within this many milliseconds. */
  readonly handshakeFirst?: boolean | Millis;
  /** Accepts unencrypted connections too. */
  readonly allowNonTls?: boolean;
  /** Connections per second; 0, the default, means unlimited. */
  readonly connectionRateLimit?: number;
}

/** TLS between servers. Both sides present a certificate. */
export interface RouteTlsOptions extends TlsOptions, TlsRules {
  /** Skips the verification of dialed servers. */
  readonly insecure?: boolean;
  /** Admits a server whose certificate names the route user, whatever its CONNECT says. */
  readonly verifyAndMap?: boolean;
  /** Admits only servers whose certificate names the host of a configured route. */
  readonly knownUrlsOnly?: boolean;
}

/** An account other than the global one. An absent limit means unlimited. All imports must be valid. */
export interface AccountOptions extends ImportingAccount {
  /** For users of an auth callout without permissions of their own. */
  readonly defaultPermissions?: PermissionRules;
  /** Each must pass `refusalOfMapping`. */
  readonly mappings?: readonly SubjectMapping[];
  readonly maxConnections?: number;
  /** Leaf connections also count towards `maxConnections`. */
  readonly maxLeafNodes?: number;
  /** Per connection. */
  readonly maxSubscriptions?: number;
  /** Bytes. */
  readonly maxPayload?: number;
  /** Absent: the account has no JetStream. */
  readonly jetStream?: AccountLimits;
  readonly trace?: AccountTrace;
  /** The JWT that these options come from, in operator mode. */
  readonly jwt?: string;
}

/** The routes to the other servers of a cluster. */
export interface ClusterOptions {
  readonly name?: string;
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** The `host:port` that other servers are told to dial. */
  readonly advertise?: string;
  /** Omits this server's client URLs from what clients are told. */
  readonly noAdvertise?: boolean;
  /** Servers to dial: `nats-route://[user:password@]host:port`. */
  readonly routes?: readonly string[];
  /** Additional attempts for routes that were learned from other servers. */
  readonly connectRetries?: number;
  /** Failed attempts per log line: for a route that was never up (3600 by default), and for a lost one (1). */
  readonly reportFailures?: { readonly first: number; readonly again: number };
  readonly authorization?: { readonly user: string; readonly password: string; readonly timeout?: Millis };
  readonly permissions?: { readonly import?: SubjectRules; readonly export?: SubjectRules };
  readonly tls?: RouteTlsOptions;
}

/** The origins whose scripts may connect. Clients that send no Origin header are always allowed. */
export interface OriginRules {
  /** Allows only pages with the scheme, host and port of the request. */
  readonly sameOrigin?: boolean;
  /** The allowed origins, as `https://host[:port]`; absent or empty for any. */
  readonly allowedOrigins?: readonly string[];
}

/** The names of the cookies that supply credentials missing from CONNECT. */
export interface CredentialCookies {
  readonly jwt?: string;
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
}

/** The WebSocket port. */
export interface WebSocketPortOptions extends OriginRules {
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** The `host[:port]` that clients are told to dial. */
  readonly advertise?: string;
  /** Absent: connections are not encrypted. */
  readonly tls?: ClientTlsOptions;
  /** Accepts compression from clients that offer it. */
  readonly compression?: boolean;
  /** How long the handshake may take; 5 s by default. */
  readonly handshakeTimeout?: Millis;
  /** The credentials for this port; those of the client port by default. */
  readonly authorization?: AuthorizationOptions;
  readonly cookies?: CredentialCookies;
  /** The lines that are added to the handshake's response, each as `Name: value`. */
  readonly headers?: readonly string[];
}

/** The source of account JWTs. */
export interface AccountResolver {
  /** Returns the JWT for an account's public key, if there is one. */
  fetch(account: string): Awaitable<string | undefined>;
}

/** The account JWTs on this server's disk. */
export interface AccountStore {
  /** Whether this server stores only the JWTs that it uses, and relies on others for the rest. */
  readonly isCache: boolean;
  readonly allowsDelete: boolean;
  /** The interval of the synchronization with other servers; 1 minute by default. */
  readonly interval?: Millis;
  /** How long a lookup on other servers may take; 1.9 s by default. */
  readonly timeout?: Millis;
  /** The accounts' public keys. */
  keys(): readonly string[];
  get(account: string): string | undefined;
  /** Throws if the JWT cannot be stored. */
  put(account: string, jwt: string): void;
  remove(account: string): void;
}

/** Operator mode: JWTs define the accounts and users, instead of `authorization` and `accounts`. */
export interface OperatorOptions {
  /** Public keys that sign accounts. */
  readonly keys: readonly string[];
  /** The keys whose accounts must sign users with signing keys. */
  readonly strictKeys?: readonly string[];
  readonly resolver: AccountResolver;
  /** Set if the servers of a cluster store the account JWTs and exchange them. */
  readonly store?: AccountStore;
  /** The only accounts whose users may connect; absent: all. */
  readonly pinnedAccounts?: readonly string[];
}

export interface EmbeddedNatsOptions extends Readonly<NatsLimits> {
  /** Address to listen on, e.g. `0.0.0.0`. */
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  /** The server id when absent. Unique in a cluster. */
  readonly serverName?: string;
  /** The version in INFO. Clients choose features by it. */
  readonly version?: string;
  /** The `host[:port]` that clients are told to dial. */
  readonly clientAdvertise?: string;
  /** This machine's addresses, which a cluster advertises if `host` is the wildcard address. */
  readonly localAddresses?: readonly string[];
  /** Refuses all clients, whatever `maxConnections` is. */
  readonly refusesClients?: boolean;
  /** The bytes in flight on a route, which are kept until the peer confirms them; at least 2 MiB. */
  readonly maxUnconfirmed?: number;
  readonly authorization?: AuthorizationOptions;
  readonly operators?: OperatorOptions;
  /** Users refer to these by name. */
  readonly accounts?: readonly AccountOptions[];
  /** Connections to the client port may begin with a header of the PROXY protocol. */
  readonly proxyProtocol?: boolean;
  /** The write deadline does not close a client. */
  readonly retriesWrites?: boolean;
  /** Traces omit payloads. */
  readonly traceHeaders?: boolean;
  /** Disables message headers. */
  readonly noHeaderSupport?: boolean;
  /** Announces JetStream in INFO. */
  readonly jetstream?: boolean;
  /** With `jetstream`: a reload has withdrawn JetStream from every account. */
  readonly isJetStreamOff?: boolean;
  readonly tls?: ClientTlsOptions;
  readonly cluster?: ClusterOptions;
  readonly leafNodes?: LeafNodeOptions;
  /** The domain by which clients beyond leaf connections address this server's JetStream. */
  readonly jetstreamDomain?: string;
  /**
   * The domain that gets the JetStream requests of an account without JetStream. With an empty domain, the account's
   * requests cross leaf connections unchanged.
   */
  readonly defaultDomains?: readonly { readonly account: string; readonly domain: string }[];
  readonly webSocket?: WebSocketPortOptions;
  readonly mqtt?: MqttOptions;
  /** Returns the process's resident bytes, the number of cores, and its CPU use in percent of one core. */
  readonly usage?: () => { readonly memory: number; readonly cores: number; readonly cpu: number };
  /** Shared with the streaming server. Absent: there is no limit. */
  readonly memory?: MemoryBudget;
  /** Collects garbage at once if memory is short. */
  readonly reclaimMemory?: (ifGrown?: boolean) => void;
  /** Shown by monitoring, and matched by filters in system requests. */
  readonly serverTags?: readonly string[];
  /** Shown by monitoring and in system messages. */
  readonly serverMetadata?: Readonly<Record<string, string>>;
  /** Subjects that leaf connections may bring in, but never take out. */
  readonly unexported?: readonly string[];
  /** The name of the system account. */
  readonly systemAccount?: string;
  /** The server accepts no connections and only provides monitoring pages. */
  readonly unused?: boolean;
  /** The monitoring addresses, for `/varz`. */
  readonly http?: { readonly address?: Address; readonly secureAddress?: Address; readonly basePath?: string };
}

/** The configured limits, and those that follow from other options. */
export interface Limits extends NatsLimits {
  maxUnconfirmed: number;
  authTimeout: Millis;
  tlsTimeout: Millis;
}

/** Whether clients must present a certificate. */
export function demandsCertificates(tls: ClientTlsOptions | undefined): boolean {
  return tls?.verify === true || tls?.verifyAndMap === true;
}

/** Returns how many clients may be connected. */
export function clientLimitOf({ refusesClients, maxConnections }: EmbeddedNatsOptions): number {
  return refusesClients === true ? 0 : maxConnections > 0 ? maxConnections : Infinity;
}

export function limitsOf(options: EmbeddedNatsOptions): Limits {
  const tlsTimeout = options.tls?.timeout ?? 2_000;
  return {
    ...options,
    maxUnconfirmed: options.maxUnconfirmed ?? bufferSizes().unconfirmed,
    authTimeout: options.authorization?.timeout ?? (options.tls === undefined ? 2_000 : tlsTimeout + 1_000),
    tlsTimeout,
  };
}
