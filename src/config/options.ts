/** The options as one plain nested object: the combined result of flags, files and the environment. */
import type { NatsOptions } from "./nats_options.ts";
import type { Millis, Nanos } from "../protocol/units.ts";

/** Everything that can be configured. The values are effective ones and need no further defaults. */
export interface Options {
  streaming: StreamingOptions;
  nats: NatsOptions;
  process: ProcessOptions;
}

/** How this process was called. */
export interface ProcessOptions {
  /** `-c`: the file read for both parts, empty when not given. */
  configFile: string;
  /** `-sc`: the file read for the streaming part, and for the NATS part when `-c` was not given. */
  streamingConfigFile: string;
  /** `-t`: warnings of the configuration are errors. The server starts all the same. */
  strict: boolean;
  /** `-restore_mode`: nothing but a restore can put messages into the declared streams. */
  restoreMode?: boolean;
  /** Security settings of the files that are ignored because a key is misspelled or misplaced. Absent: none. */
  securityErrors?: readonly string[];
  /** The warnings about ignored keys that resemble a setting. */
  misspelledKeys?: readonly string[];
}

export interface StreamingOptions {
  clusterId: string;
  discoverPrefix: string;
  /** The store type in upper case; empty: it is chosen at start. {@link checkStart} checks that the type exists. */
  store: string;
  /** Root folder of a file store; empty when not set. */
  dir: string;
  /** No directory was configured, so `dir` is in the system's temporary directory. */
  isDirTemporary?: true;
  debug: boolean;
  trace: boolean;
  /** External NATS servers, comma separated; empty means the embedded server. */
  natsServer: string;
  /** JWT credentials file for the connections to NATS. */
  credentials: string;
  username: string;
  password: string;
  token: string;
  nkeySeedFile: string;
  /** The account that owned the store so far. Ownership passes to the account of the login. */
  previousAccount: string;
  secure: boolean;
  tls: ClientTlsOptions;
  heartbeatInterval: Millis;
  heartbeatTimeout: Millis;
  heartbeatFailCount: number;
  /** The fault tolerance group; empty: none. */
  ftGroup: string;
  partitioning: boolean;
  syslogName: string;
  encrypt: boolean;
  /** `AES`, `CHACHA`, in any letter case, or empty for the default of the platform. */
  encryptionCipher: string;
  /** `null` if none was given. If encryption is on, the environment's key is already applied. */
  encryptionKey: string | null;
  /** Replaces the key when the store erases it, so that a reload can tell a new one. */
  erasedKeyChecksum?: number;
  replaceDurable: boolean;
  /** Whether admin commands over NATS are enabled. */
  administration: boolean;
  /** Users of NATS may sign in on the status page. */
  pageLogin: boolean;
  /** In bytes. With 0, only the control groups and the machine limit the memory. */
  memoryLimit: number;
  /** The most publishes in one batch. */
  ioBatchSize: number;
  /** Microseconds to wait for more publishes. */
  ioSleepTime: number;
  limits: StoreLimitsOptions;
  file: FileStoreOptions;
  sql: SqlStoreOptions;
  cluster: ClusterOptions;
}

/** TLS for the server's own connections to NATS; an empty path is unset. */
export interface ClientTlsOptions {
  clientCert: string;
  clientKey: string;
  clientCa: string;
  serverName: string;
  /** No verification of the server's certificate. */
  insecure: boolean;
}

/** Limits that apply to every channel unless an entry of `channels` overrides them; 0 means unlimited. */
export interface StoreLimitsOptions {
  maxChannels: number;
  maxSubscriptions: number;
  maxMessages: number;
  maxBytes: number;
  maxAge: Nanos;
  maxInactivity: Nanos;
  maxDeliver: number;
  /** Durations as written. */
  backoff: string[];
  deadLetter: string;
  /** In file order, the last entry of a repeated name only. Names may have wildcards. */
  channels: ChannelLimitsEntry[];
}

/** Limits of one channel or wildcard as written: 0 inherits, -1 is unlimited. */
export interface ChannelLimitsEntry {
  name: string;
  maxSubscriptions: number;
  maxMessages: number;
  maxBytes: number;
  maxAge: Nanos;
  maxInactivity: Nanos;
  maxDeliver?: number;
  /** Inherited where it is absent. */
  backoff?: string[];
  /** As {@link backoff}. */
  deadLetter?: string;
}

/** Sizes in bytes. */
export interface FileStoreOptions {
  compact: boolean;
  /** The percentage of dead records at which a file is compacted. */
  compactFragmentation: number;
  /** Seconds between compactions of a file. */
  compactInterval: number;
  compactMinSize: number;
  bufferSize: number;
  crc: boolean;
  crcPolynomial: number;
  syncOnFlush: boolean;
  sliceMaxMessages: number;
  sliceMaxBytes: number;
  sliceMaxAge: Nanos;
  sliceArchiveScript: string;
  /** 0 means unlimited. */
  fileDescriptorsLimit: number;
  parallelRecovery: number;
  /** 0 disables read-ahead. */
  readBufferSize: number;
  /** Zero or negative switches it off. */
  autoSync: Millis;
  truncateUnexpectedEof: boolean;
}

export interface SqlStoreOptions {
  driver: string;
  source: string;
  noCaching: boolean;
  maxOpenConnections: number;
  bulkInsertLimit: number;
}

export interface ClusterOptions {
  clustered: boolean;
  /** Empty: the id in the store, or a new one. */
  nodeId: string;
  bootstrap: boolean;
  /** Other nodes by id; `null` when no list was given at all. */
  peers: string[] | null;
  /** Without peers: the number of nodes needed to bootstrap a cluster automatically. 0: the node only joins one. */
  leastNodes: number;
  /** If not empty, the process rewrites the membership on this node's disk, without a quorum, and exits. */
  forceMembers: string[];
  /** The channels that a forced membership deletes without loading them. */
  forceDelete: string[];
  /** Empty: the default path. */
  logPath: string;
  logCacheSize: number;
  logSnapshots: number;
  trailingLogs: number;
  /** `undefined` when not set: the journal decides (the Go server's default is false). */
  sync: boolean | undefined;
  raftLogging: boolean;
  proceedOnRestoreFailure: boolean;
  allowAddRemoveNode: boolean;
  /** The secret with which nodes sign their messages to each other; empty: they are unsigned. */
  secret: string;
  /** Whether nodes also use direct links when they can reach each other. */
  links: boolean;
  /** `host:port` where others reach this node directly; empty: any free port. */
  linksListen: string;
  /** Accepted and ignored: these tune BoltDB, which this server does not use. */
  boltFreeListSync: boolean;
  boltFreeListMap: boolean;
  nodesConnections: boolean;
  /** 0, here and in the next three, means unset: the journal chooses the value. */
  raftHeartbeatTimeout: Millis;
  raftElectionTimeout: Millis;
  raftLeaseTimeout: Millis;
  raftCommitTimeout: Millis;
}
