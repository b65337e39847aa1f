/** The NATS server's part of the options as one plain object. */
import type { MqttLoginOptions } from "./mqtt_login_options.ts";
import type { BridgeSettings } from "../protocol/bridge_settings.ts";
import type { AccountTrace } from "../protocol/accounts/account_trace.ts";
import type { AccountExport, AccountImport } from "../protocol/accounts/imports_exports.ts";
import type { DeclaredStream } from "../protocol/declared_streams.ts";
import type { NatsLimits } from "../protocol/nats_limits.ts";
import type { SubjectMapping } from "../protocol/subjects/subject_mappings.ts";
import type { Millis } from "../protocol/units.ts";
import type { ServerLimits } from "../protocol/jetstream/server_limits.ts";
import type { TierLimits } from "../protocol/jetstream/account_limits.ts";

/** Options of the embedded NATS server; logging, pid file and monitoring address also apply to the streaming part. */
export interface NatsOptions extends NatsLimits {
  /** The file that the block came from, for `Using configuration file`, and for reload; empty when none. */
  configFile: string;
  /** Empty: the server id. */
  serverName: string;
  host: string;
  /** -1 picks a free port. */
  port: number;
  clientAdvertise: string;
  debug: boolean;
  trace: boolean;
  traceVerbose: boolean;
  /** Traces show the headers of a message, and not its payload. */
  traceHeaders: boolean;
  logtime: boolean;
  logtimeUtc: boolean;
  logFile: string;
  /** The size in bytes at which the log file is rotated; 0: never. */
  logSizeLimit: number;
  /** The most log files, including the current one; 0: unlimited. */
  logMaxFiles: number;
  syslog: boolean;
  remoteSyslog: string;
  pidFile: string;
  portsFileDir: string;
  profPort: number;
  /** Empty: the client host. */
  httpHost: string;
  /** 0 off, -1 a free port. */
  httpPort: number;
  httpsPort: number;
  httpBasePath: string;
  user: string;
  password: string;
  token: string;
  /** Seconds for a client to authenticate; may have a fraction. */
  authTimeout: number;
  users: NatsUser[];
  nkeys: NatsNkeyUser[];
  accounts: NatsAccount[];
  noAuthUser: string;
  defaultSentinel: string;
  authCallout?: NatsAuthCallout;
  /** The public keys of the trusted proxies. */
  trustedProxies?: string[];
  /** Whether every login must come through a trusted proxy. */
  proxyRequired?: boolean;
  operators: NatsOperatorOptions;
  systemAccount: string;
  noSystemAccount: boolean;
  /**
   * Set if the file has `max_connections: 0`. At a start that means the default, as in the Go server. A reload that
   * changes the limit to 0 refuses all clients, as in nats-server 2.14.
   */
  zeroConnections?: "default" | "refuse";
  /** A client that exceeds the write deadline stays connected, until it exceeds `maxPending`. */
  retriesWrites?: boolean;
  /** Clients may be behind a load balancer that sends a PROXY header. */
  proxyProtocol: boolean;
  noHeaderSupport: boolean;
  disableSublistCache: boolean;
  allowNonTls: boolean;
  /** `undefined`: clients connect without TLS. */
  tls: NatsTlsOptions | undefined;
  connectErrorReports: number;
  reconnectErrorReports: number;
  serverTags: string[];
  serverMetadata?: Record<string, string>;
  /** `default_js_domain`. An empty domain lets the account's JetStream subjects cross leaf connections. */
  defaultDomains?: { account: string; domain: string }[];
  /** Subject mappings of the global account. */
  mappings: SubjectMapping[];
  storeDir: string;
  /** Whether the streams of a nats-server in {@link storeDir} are imported: `auto`, `on`, `partial` or `off`. */
  jetstreamImport: string;
  /** The streams that the import leaves out. */
  jetstreamImportSkip: string[];
  /** The streams, buckets and object stores that the jetstream block declares. Absent: none. */
  declaredStreams?: readonly DeclaredStream[];
  /** `max_file_store` and `max_memory_store` in bytes. Absent or negative: no limit. */
  jetstreamLimits?: { file?: number; memory?: number };
  /** `limits` of the jetstream block. Absent: none. */
  jetstreamServerLimits?: ServerLimits;
  /** Whether the JetStream API refuses unknown fields. Absent: it does. */
  jetstreamStrict?: boolean;
  /** `key` and `cipher` of the jetstream block while files are read. They then move to the streaming options. */
  jetstreamEncryption?: { key: string; cipher: string };
  /** `prev_key` of the jetstream block. It opens what was encrypted before a change of the key. */
  jetstreamPreviousKey?: string;
  /** Whether JetStream clients are served. */
  jetstream: boolean;
  /** The JetStream domain; empty: none. */
  jetstreamDomain: string;
  /** The ignored keys of the `jetstream` block, as written. */
  jetstreamUnused: string[];
  /** Route URLs; `null` when none were given. */
  routes: string[] | null;
  /** The text of `-routes`. */
  routesFlag: string;
  cluster: NatsClusterOptions;
  webSocket: NatsWebSocketOptions;
  /** Absent in the options of a program that was written before MQTT. */
  mqtt?: NatsMqttOptions;
  leafNodes: NatsLeafOptions;
}

/** Connections with leaf nodes, and with the hubs that this server is a leaf node of. */
export interface NatsLeafOptions {
  host: string;
  /** 0: no port for leaf nodes. -1: a free one. */
  port: number;
  advertise: string;
  noAdvertise: boolean;
  tls: NatsTlsOptions | undefined;
  /** The single user, by password or by public key. */
  user: string;
  password: string;
  nkey: string;
  /** Empty: the global account. */
  account: string;
  users: { user: string; password: string; account: string; proxyRequired?: boolean }[];
  /** Whether every leaf node must come through a trusted proxy. */
  proxyRequired?: boolean;
  /** Seconds; 0: the default. */
  authTimeout: number;
  /** Empty: any. */
  minVersion: string;
  /** Seconds; 0: the default. */
  reconnect: number;
  remotes: NatsLeafRemote[];
  compression?: NatsLeafCompression;
  /** Whether no leaf node is told of another's interest. */
  isolate?: boolean;
  /** The ignored keys, as written. */
  unused: string[];
}

/** The compression of leaf connections. */
export interface NatsLeafCompression {
  mode: "off" | "accept" | "s2_auto" | "s2_fast" | "s2_better" | "s2_best";
  /** `s2_auto` compresses once the round-trip time exceeds this; absent: 10 ms. */
  rttThreshold?: Millis;
}

/** A hub that this server is a leaf node of. */
export interface NatsLeafRemote {
  urls: string[];
  inOrder: boolean;
  /** Empty: the global account. */
  account: string;
  /** Path of a credentials file. */
  credentials: string;
  nkeySeed: string;
  tls: NatsTlsOptions | undefined;
  hub: boolean;
  denyImports: string[];
  denyExports: string[];
  disabled: boolean;
  compression?: NatsLeafCompression;
  /** The HTTP proxy that connections to the hub are tunneled through. */
  proxy?: { url: string; username: string; password: string; timeout: Millis };
  webSocketCompression?: boolean;
  /** How long the hub may take to send its first INFO. */
  firstInfoTimeout?: Millis;
  /** Whether the hub is not told of the interest of this server's other leaf connections. */
  isolate?: boolean;
  /** Whether the hub is asked not to tell of the interest of its other leaf nodes. */
  requestsIsolation?: boolean;
  ignoresDiscoveredServers?: boolean;
  unused: string[];
}

/** Operator mode, in which JWTs define the accounts and users. */
export interface NatsOperatorOptions {
  /** Public keys that sign accounts; empty: there is no operator. */
  keys: string[];
  /** The operator keys whose accounts must sign users with signing keys. */
  strictKeys: string[];
  /** The system account that each operator names; empty if it names none. */
  systemAccounts: string[];
  resolver: NatsResolverOptions | undefined;
  /** TLS for connections to the URL resolver. */
  resolverTls: NatsTlsOptions | undefined;
  preload: { account: string; jwt: string }[];
  /** The only accounts whose users may connect; empty: all. */
  pinnedAccounts: string[];
}

/** Where account JWTs are stored. */
export interface NatsResolverOptions {
  type: "memory" | "url" | "full" | "cache";
  url: string;
  dir: string;
  allowDelete: boolean;
  hardDelete: boolean;
  /** The interval of synchronization with other servers; 0: the default. */
  interval: Millis;
  /** The most JWTs to store; 0: unlimited. */
  limit: number;
  /** The timeout of an account lookup; 0: the default. */
  timeout: Millis;
  /** How long a cached JWT is valid; 0: the default. */
  ttl: Millis;
}

/** A port's own credentials. They override those of other clients if any of them except the password is set. */
export interface PortLogins {
  user: string;
  password: string;
  token: string;
  noAuthUser: string;
  /** Seconds; 0: as for other clients. */
  authTimeout: number;
}

export interface NatsBridge extends BridgeSettings {
  readonly tls?: NatsTlsOptions | undefined;
  readonly alpn?: readonly string[];
  readonly proxy?: NonNullable<NatsLeafRemote["proxy"]>;
}

/** `account` is empty for the default. */
export interface NatsFleet {
  readonly status: string;
  readonly offlineAfter: number;
  readonly account: string;
}

/** The MQTT listener and broker. `mqtt_rows.ts` describes the settings. */
export interface NatsMqttOptions extends PortLogins, MqttLoginOptions {
  /** Even an empty list starts the broker. */
  bridges?: NatsBridge[];
  fleet?: NatsFleet | undefined;
  host: string;
  /** 0: none. -1: a free port. */
  port: number;
  tls: NatsTlsOptions | undefined;
  ackWait: Millis;
  streamTimeout: Millis;
  inactiveThreshold: Millis;
  maxAckPending: number;
  domain: string;
  streamReplicas: number;
  rejectsQos2: boolean;
  downgradesQos2: boolean;
  /** Seconds. */
  maxKeepAlive: number;
  maxSessions: number;
  maxRetained: number;
  maxQueuedMessages: number;
  maxQueuedBytes: number;
  maxSubscriptions: number;
}

/** The WebSocket listener. */
export interface NatsWebSocketOptions extends PortLogins {
  host: string;
  /** 0: none. -1: a free port. */
  port: number;
  advertise: string;
  /** Explicitly allows unencrypted connections. */
  noTls: boolean;
  tls: NatsTlsOptions | undefined;
  sameOrigin: boolean;
  allowedOrigins: string[];
  compression: boolean;
  /** 0: the default. */
  handshakeTimeout: Millis;
  /** The names of the cookies that carry credentials; empty: none. */
  jwtCookie: string;
  userCookie: string;
  passwordCookie: string;
  tokenCookie: string;
  /** The lines that are added to the handshake's response, each as `Name: value`. */
  headers?: string[];
  /** The ignored keys, as written. */
  unused?: string[];
}

/** Routing between NATS servers. */
export interface NatsClusterOptions {
  /** Empty: a generated name. */
  name: string;
  host: string;
  /** 0: no routing. -1: a free port. */
  port: number;
  /** The text of `-cluster`. */
  listenFlag: string;
  user: string;
  password: string;
  /** Seconds. */
  authTimeout: number;
  advertise: string;
  noAdvertise: boolean;
  connectRetries: number;
  /** The ignored keys. */
  unused: string[];
  tls: NatsTlsOptions | undefined;
  /** `import` limits what routes may send us, `export` what they may ask for; `null` when nothing is limited. */
  permissions: NatsPermissions | null;
}

/** One `tls {}` block of the NATS server. */
export interface NatsTlsOptions {
  certFile: string;
  keyFile: string;
  /** The entries of `certs` after the first, which is in {@link certFile} and {@link keyFile}. */
  otherCerts?: { certFile: string; keyFile: string }[];
  /** Set by `min_version: "1.3"`. */
  needsTls13?: boolean;
  caFile: string;
  insecure: boolean;
  verify: boolean;
  verifyAndMap: boolean;
  /** Route certificates must name a known URL; cluster block only. */
  verifyCertAndCheckKnownUrls: boolean;
  /** Go's names; empty means the default set. */
  cipherSuites: string[];
  /** Go's names; empty means the default set. */
  curvePreferences: string[];
  /** Seconds for the handshake; may have a fraction. */
  timeout: number;
  /** Handshakes per second; 0 unlimited. */
  connectionRateLimit: number;
  /** Lower-case SHA-256 of the public key. */
  pinnedCerts: string[];
  /**
   * Unless `false`, the TLS handshake precedes INFO. A number is how many milliseconds to wait for the client to start
   * it.
   */
  handshakeFirst: boolean | Millis;
}

/** The `auth_callout` block. */
export interface NatsAuthCallout {
  issuer: string;
  account: string;
  authUsers: string[];
  allowedAccounts: string[];
  /** Empty: requests are not encrypted. */
  xkey: string;
}

/** A user with a password. */
export interface NatsUser {
  user: string;
  password: string;
  /** `undefined`: the global account. */
  account?: string;
  permissions?: NatsPermissions;
  /** Upper case, e.g. `STANDARD`; all when absent. */
  allowedConnectionTypes?: string[];
  /** The user may connect only through a trusted proxy. There are none, so it cannot log in. */
  proxyRequired?: boolean;
}

/** A user known by its public key. */
export interface NatsNkeyUser {
  nkey: string;
  account?: string;
  permissions?: NatsPermissions;
  allowedConnectionTypes?: string[];
  proxyRequired?: boolean;
}

/** Absent lists allow everything. */
export interface NatsPermissions {
  publish?: SubjectPermission;
  subscribe?: SubjectPermission;
  allowResponses?: ResponsePermission;
}

/** Subjects; in `subscribe` an entry may be `subject queue`. An empty allow list of `publish` next to `allowResponses` allows nothing. */
export interface SubjectPermission {
  allow?: string[];
  deny?: string[];
}

/** Permission to reply: at most `max` publishes to a received reply subject, within `expires`. */
export interface ResponsePermission {
  max: number;
  expires: Millis;
}

/** One account. */
export interface NatsAccount {
  name: string;
  nkey: string;
  defaultPermissions?: NatsPermissions;
  imports: AccountImport[];
  exports: AccountExport[];
  mappings: SubjectMapping[];
  trace?: AccountTrace;
  jetstream: boolean;
  /** Absent: unlimited. */
  jetstreamLimits?: TierLimits;
  /** The ignored keys of the `jetstream` map, as written. */
  jetstreamUnused?: string[];
  limits: AccountLimits;
}

/** -1 is unlimited. */
export interface AccountLimits {
  maxConnections: number;
  maxSubscriptions: number;
  maxPayload: number;
  maxLeafNodes: number;
}
