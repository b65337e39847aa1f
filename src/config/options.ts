/** What the operator asked for, as one plain nested object: the result of flags, files and environment together. */
import type { NatsOptions } from "./nats_options.ts";
import type { Millis, Nanos } from "../protocol/units.ts";

/** Everything that can be configured. Effective values: what {@link Options} holds can be used as it stands. */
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
  /** Security settings of the files that are ignored because a key is misspelled or misplaced. Absent: none. */
  securityErrors?: readonly string[];
}

export interface StreamingOptions {
  clusterId: string;
  discoverPrefix: string;
  /** The type of the store, in upper case; empty: what fits is filled in at start. Whether there is such a type {@link checkStart} says. */
  store: string;
  /** Root folder of a file store; empty when not set. */
  dir: string;
  /** Nobody named a directory, so `dir` is in the system's temporary directory. */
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
  /** The account that has owned the store so far and gives it up to the account of the login. */
  previousAccount: string;
  secure: boolean;
  tls: ClientTlsOptions;
  heartbeatInterval: Millis;
  heartbeatTimeout: Millis;
  heartbeatFailCount: number;
  /** Fault tolerance group; empty when this server is in none. */
  ftGroup: string;
  partitioning: boolean;
  syslogName: string;
  encrypt: boolean;
  /** `AES`, `CHACHA`, in any letter case, or empty for the default of the platform. */
  encryptionCipher: string;
  /** `null` when none was given; the environment's key is already put in where encryption is on. */
  encryptionKey: string | null;
  replaceDurable: boolean;
  /** Whether operators' orders over NATS are carried out. */
  administration: boolean;
  /** Users of NATS may sign in on the status page. */
  pageLogin: boolean;
  /** Publishes gathered into one batch at most. */
  ioBatchSize: number;
  /** Microseconds to wait for more publishes. */
  ioSleepTime: number;
  limits: StoreLimitsOptions;
  file: FileStoreOptions;
  sql: SqlStoreOptions;
  cluster: ClusterOptions;
}

/** TLS of our own connections to NATS; empty paths are not set. */
export interface ClientTlsOptions {
  clientCert: string;
  clientKey: string;
  clientCa: string;
  serverName: string;
  /** No verification of the server's certificate. */
  insecure: boolean;
}

/** Limits that hold for every channel unless an entry of `channels` says otherwise; 0 means unlimited. */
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
  /** Per cent of dead records from which a file is compacted. */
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
  /** 0 means no limit of our own. */
  fileDescriptorsLimit: number;
  parallelRecovery: number;
  /** 0 switches reading ahead off. */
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
  /** Without peers: how many nodes have to be there before they form a cluster by themselves; 0: they only join one. */
  leastNodes: number;
  /** Not empty: the process sets the membership up anew on this node's disk, without the others, and ends. */
  forceMembers: string[];
  /** Empty: the default place. */
  logPath: string;
  logCacheSize: number;
  logSnapshots: number;
  trailingLogs: number;
  /** `undefined` when not set: the journal decides (the reference's default is false). */
  sync: boolean | undefined;
  raftLogging: boolean;
  proceedOnRestoreFailure: boolean;
  allowAddRemoveNode: boolean;
  /** With which nodes sign what they tell one another; empty: they do not. */
  secret: string;
  /** Whether nodes that reach each other talk directly, too. */
  links: boolean;
  /** `host:port` where others reach this node directly; empty: any free port. */
  linksListen: string;
  /** Read and ignored: tuning of a database that this server does not have. */
  boltFreeListSync: boolean;
  boltFreeListMap: boolean;
  nodesConnections: boolean;
  /** 0, as for the three below: not set, the journal decides. */
  raftHeartbeatTimeout: Millis;
  raftElectionTimeout: Millis;
  raftLeaseTimeout: Millis;
  raftCommitTimeout: Millis;
}
