/** The options of a start without flags and files. */
import type { Options } from "./options.ts";
import type {
  NatsClusterOptions,
  NatsLeafOptions,
  NatsLeafRemote,
  NatsMqttOptions,
  NatsOptions,
  NatsTlsOptions,
  NatsWebSocketOptions,
} from "./nats_options.ts";

const SECOND = 1_000;
export const DEFAULT_CLUSTER_ID = "test-cluster";

/** Returns a new object that the caller may modify. Values that are filled in at start are still 0 or empty. */
export function defaultOptions(): Options {
  return {
    streaming: {
      clusterId: DEFAULT_CLUSTER_ID,
      discoverPrefix: "_STAN.discover",
      store: "",
      dir: "",
      debug: false,
      trace: false,
      natsServer: "",
      credentials: "",
      username: "",
      password: "",
      token: "",
      nkeySeedFile: "",
      previousAccount: "",
      secure: false,
      tls: { clientCert: "", clientKey: "", clientCa: "", serverName: "", insecure: false },
      heartbeatInterval: 30 * SECOND,
      heartbeatTimeout: 10 * SECOND,
      heartbeatFailCount: 10,
      ftGroup: "",
      partitioning: false,
      syslogName: "",
      encrypt: false,
      encryptionCipher: "",
      encryptionKey: null,
      replaceDurable: false,
      administration: true,
      pageLogin: false,
      ioBatchSize: 1024,
      ioSleepTime: 0,
      ...storeDefaults(),
      cluster: clusterDefaults(),
    },
    nats: natsDefaults(),
    process: { configFile: "", streamingConfigFile: "", strict: false },
  };
}

function storeDefaults(): Pick<Options["streaming"], "limits" | "file" | "sql"> {
  return {
    limits: {
      maxChannels: 100,
      maxSubscriptions: 1000,
      maxMessages: 1_000_000,
      maxBytes: 1_024_000_000,
      maxAge: 0n,
      maxInactivity: 0n,
      maxDeliver: 0,
      backoff: [],
      deadLetter: "",
      channels: [],
    },
    file: {
      compact: true,
      compactFragmentation: 50,
      compactInterval: 300,
      compactMinSize: 1024 * 1024,
      bufferSize: 2 * 1024 * 1024,
      crc: true,
      crcPolynomial: 3988292384,
      syncOnFlush: true,
      sliceMaxMessages: 0,
      sliceMaxBytes: 64 * 1024 * 1024,
      sliceMaxAge: 0n,
      sliceArchiveScript: "",
      fileDescriptorsLimit: 0,
      parallelRecovery: 1,
      readBufferSize: 2 * 1024 * 1024,
      autoSync: 60 * SECOND,
      truncateUnexpectedEof: false,
    },
    sql: { driver: "", source: "", noCaching: false, maxOpenConnections: 0, bulkInsertLimit: 0 },
  };
}

function clusterDefaults(): Options["streaming"]["cluster"] {
  return {
    clustered: false,
    nodeId: "",
    bootstrap: false,
    peers: null,
    leastNodes: 0,
    forceMembers: [],
    logPath: "",
    logCacheSize: 512,
    logSnapshots: 2,
    trailingLogs: 10240,
    sync: undefined,
    raftLogging: false,
    proceedOnRestoreFailure: false,
    allowAddRemoveNode: false,
    secret: "",
    links: true,
    linksListen: "",
    boltFreeListSync: false,
    boltFreeListMap: false,
    nodesConnections: false,
    raftHeartbeatTimeout: 0,
    raftElectionTimeout: 0,
    raftLeaseTimeout: 0,
    raftCommitTimeout: 0,
  };
}

function natsDefaults(): NatsOptions {
  return {
    configFile: "",
    serverName: "",
    host: "",
    port: 0,
    clientAdvertise: "",
    debug: false,
    trace: false,
    traceVerbose: false,
    traceHeaders: false,
    logtime: true,
    logtimeUtc: false,
    logFile: "",
    logSizeLimit: 0,
    logMaxFiles: 0,
    syslog: false,
    remoteSyslog: "",
    pidFile: "",
    portsFileDir: "",
    profPort: 0,
    httpHost: "",
    httpPort: 0,
    httpsPort: 0,
    httpBasePath: "",
    user: "",
    password: "",
    token: "",
    authTimeout: 0,
    users: [],
    nkeys: [],
    accounts: [],
    noAuthUser: "",
    defaultSentinel: "",
    operators: {
      ...{ keys: [], strictKeys: [], systemAccounts: [], resolver: undefined, resolverTls: undefined },
      ...{ preload: [], pinnedAccounts: [] },
    },
    systemAccount: "",
    noSystemAccount: false,
    maxConnections: 0,
    maxSubscriptions: 0,
    maxSubTokens: 0,
    maxControlLine: 0,
    maxPayload: 0,
    maxPending: 0,
    maxTracedMsgLen: 0,
    pingInterval: 0,
    pingMax: 0,
    writeDeadline: 0,
    lameDuckDuration: 0,
    lameDuckGracePeriod: 0,
    proxyProtocol: false,
    noHeaderSupport: false,
    disableSublistCache: false,
    allowNonTls: false,
    tls: undefined,
    connectErrorReports: 0,
    reconnectErrorReports: 0,
    serverTags: [],
    maxClosedClients: 10_000,
    mappings: [],
    storeDir: "",
    jetstreamImport: "auto",
    jetstreamImportSkip: [],
    jetstream: false,
    jetstreamDomain: "",
    jetstreamUnused: [],
    routes: null,
    routesFlag: "",
    cluster: natsClusterDefaults(),
    webSocket: webSocketDefaults(),
    mqtt: mqttDefaults(),
    leafNodes: leafNodeDefaults(),
  };
}

function leafNodeDefaults(): NatsLeafOptions {
  return {
    host: "",
    port: 0,
    advertise: "",
    noAdvertise: false,
    tls: undefined,
    user: "",
    password: "",
    nkey: "",
    account: "",
    users: [],
    authTimeout: 0,
    minVersion: "",
    reconnect: 0,
    remotes: [],
    unused: [],
  };
}

export function mqttDefaults(): NatsMqttOptions {
  return {
    ...{ host: "", port: 0, tls: undefined },
    ...{ user: "", password: "", token: "", noAuthUser: "", authTimeout: 0 },
    ...{ ackWait: 0, streamTimeout: 5_000, inactiveThreshold: 0, maxAckPending: 1_024, domain: "", streamReplicas: 0 },
    ...{ rejectsQos2: false, downgradesQos2: false, maxKeepAlive: 0 },
    ...{ maxSessions: 100_000, maxRetained: 1_000_000, maxSubscriptions: 10_000 },
    ...{ maxQueuedMessages: 100_000, maxQueuedBytes: 256 * 1024 * 1024 },
  };
}

function webSocketDefaults(): NatsWebSocketOptions {
  return {
    host: "",
    port: 0,
    advertise: "",
    noTls: false,
    tls: undefined,
    sameOrigin: false,
    allowedOrigins: [],
    compression: false,
    handshakeTimeout: 0,
    user: "",
    password: "",
    token: "",
    noAuthUser: "",
    authTimeout: 0,
    jwtCookie: "",
    userCookie: "",
    passwordCookie: "",
    tokenCookie: "",
  };
}

function natsClusterDefaults(): NatsClusterOptions {
  return {
    name: "",
    host: "",
    port: 0,
    listenFlag: "",
    user: "",
    password: "",
    authTimeout: 0,
    advertise: "",
    noAdvertise: false,
    connectRetries: 0,
    unused: [],
    tls: undefined,
    permissions: null,
  };
}

/** Returns a `tls` block with all defaults. */
export function emptyTls(): NatsTlsOptions {
  return {
    certFile: "",
    keyFile: "",
    caFile: "",
    insecure: false,
    verify: false,
    verifyAndMap: false,
    verifyCertAndCheckKnownUrls: false,
    cipherSuites: [],
    curvePreferences: [],
    timeout: 0,
    connectionRateLimit: 0,
    pinnedCerts: [],
    handshakeFirst: false,
  };
}

/** Returns a remote with all defaults. */
export function emptyRemote(): NatsLeafRemote {
  return {
    urls: [],
    inOrder: false,
    account: "",
    credentials: "",
    nkeySeed: "",
    tls: undefined,
    hub: false,
    denyImports: [],
    denyExports: [],
    disabled: false,
    unused: [],
  };
}
