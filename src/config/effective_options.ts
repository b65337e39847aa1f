/** Fills in what is decided at start: values of the NATS block that were not set, the store, Raft timeouts, the environment's encryption key. */
import type { NatsLimits } from "../protocol/nats_limits.ts";
import { defaultOptions, emptyRemote, emptyTls, mqttDefaults } from "./defaults.ts";
import { variableOf } from "./language/mod.ts";
import type { NatsMqttOptions, NatsOptions } from "./nats_options.ts";
import type { Options } from "./options.ts";
import { getField, OPTION_ROWS, setField } from "./rows/mod.ts";

/**
 * The environment variable that holds the encryption key. It overrides flag and file, but does not enable encryption.
 */
export const ENCRYPTION_KEY_VARIABLE = "NATS_STREAMING_ENCRYPTION_KEY";

type Environment = (name: string) => string | undefined;

/** The host of a port for which none is configured. */
const ANY_HOST = "0.0.0.0";

/** Seconds. */
const DEFAULT_TLS_TIMEOUT = 2;
const DEFAULT_AUTH_TIMEOUT = 2;
/** A microcontroller on a slow link takes many seconds for a handshake. */
const MQTT_TLS_TIMEOUT = 30;
const MQTT_AUTH_TIMEOUT = 10;

/** Returns a copy of `options` with all defaults filled in. `env` looks up an environment variable. */
export function effectiveOptions(options: Options, env: Environment): Options {
  const effective = structuredClone(options);
  becomeLeaf(effective);
  fillFromRows(effective);
  fillNats(effective.nats);
  fillStreaming(effective, env);
  if (effective.process.restoreMode === true) isolate(effective.nats);
  return effective;
}

/**
 * If the external NATS URL names a leaf node port, the embedded server runs as a leaf node of that hub. The hub's
 * clients then reach the same services as local clients, including JetStream.
 */
function becomeLeaf({ streaming, nats }: Options): void {
  const urls = streaming.natsServer.split(",").map((url) => url.trim());
  if (!urls.every((url) => /^nats-leaf:/i.test(url))) return;
  const { clientCert: certFile, clientKey: keyFile, clientCa: caFile, insecure } = streaming.tls;
  const hasTls = insecure || [certFile, keyFile, caFile].some((path) => path !== "");
  const tls = hasTls ? { tls: { ...emptyTls(), certFile, keyFile, caFile, insecure } } : {};
  nats.leafNodes.remotes.push({ ...emptyRemote(), ...tls, urls, credentials: streaming.credentials });
  streaming.natsServer = streaming.credentials = "";
}

/** A device or an origin would get acks for messages that a missing stream does not store, or that prevent its restore. */
function isolate(nats: NatsOptions): void {
  nats.declaredStreams = [];
  nats.mqtt = mqttDefaults();
  nats.webSocket.port = nats.leafNodes.port = 0;
  nats.leafNodes.remotes = [];
}

function fillFromRows(options: Options): void {
  const { nats } = options;
  const { systemAccounts } = nats.operators;
  if (systemAccounts.length === 1) nats.systemAccount ||= systemAccounts[0]!;
  for (const { field, zeroIsDefault, default: value } of OPTION_ROWS) {
    if (field !== undefined && zeroIsDefault && !getField(options, field)) setField(options, field, value);
  }
}

function fillNats(nats: NatsOptions): void {
  if (nats.noSystemAccount) nats.systemAccount = "";
  fillMqtt(nats, nats.mqtt ??= mqttDefaults());
  if (nats.tls !== undefined && nats.tls.timeout === 0) nats.tls.timeout = DEFAULT_TLS_TIMEOUT;
  if (nats.authTimeout === 0) {
    nats.authTimeout = nats.tls === undefined ? DEFAULT_AUTH_TIMEOUT : nats.tls.timeout + 1;
  }
  const cluster = nats.cluster;
  if (cluster.port !== 0 && cluster.host === "") cluster.host = ANY_HOST;
  if (cluster.tls !== undefined && cluster.tls.timeout === 0) cluster.tls.timeout = DEFAULT_TLS_TIMEOUT;
  if (cluster.authTimeout === 0) {
    cluster.authTimeout = cluster.tls === undefined ? DEFAULT_AUTH_TIMEOUT : cluster.tls.timeout + 1;
  }
  const { webSocket, leafNodes } = nats;
  if (leafNodes.port !== 0 && leafNodes.host === "") leafNodes.host = ANY_HOST;
  for (const { tls } of [leafNodes, ...leafNodes.remotes]) {
    if (tls !== undefined && tls.timeout === 0) tls.timeout = DEFAULT_TLS_TIMEOUT;
  }
  if (leafNodes.authTimeout === 0) leafNodes.authTimeout = (leafNodes.tls?.timeout ?? 1) + 1;
  for (const listener of [webSocket, nats.mqtt]) {
    if (listener.port !== 0 && listener.host === "") listener.host = ANY_HOST;
    if (listener.tls !== undefined && listener.tls.timeout === 0) listener.tls.timeout = DEFAULT_TLS_TIMEOUT;
  }
  if (nats.httpHost === "") nats.httpHost = nats.host;
}

/** Runs before the defaults of the other ports, so that it can tell what the file has set. */
function fillMqtt(nats: NatsOptions, mqtt: NatsMqttOptions): void {
  const { tlsListen } = mqtt;
  if (tlsListen !== undefined) tlsListen.host ||= mqtt.host || ANY_HOST;
  // Without a plain port, the TLS port is the only one.
  if (tlsListen !== undefined && mqtt.port === 0) {
    Object.assign(mqtt, tlsListen);
    if (mqtt.tls !== undefined) delete mqtt.tlsListen;
  }
  if (mqtt.port === 0) return;
  for (const { tls } of [mqtt, nats.webSocket]) if (tls !== undefined) tls.timeout ||= MQTT_TLS_TIMEOUT;
  if (nats.authTimeout === 0) mqtt.authTimeout ||= MQTT_AUTH_TIMEOUT;
}

function fillStreaming(options: Options, env: Environment): void {
  const { streaming } = options;
  const { cluster } = streaming;
  if (streaming.store === "") chooseStore(options, env);
  const key = streaming.encrypt ? variableOf(env, ENCRYPTION_KEY_VARIABLE) : undefined;
  if (key !== undefined && key !== "") streaming.encryptionKey = key;
  if (cluster.peers !== null) cluster.peers = cluster.peers.filter((peer) => peer !== cluster.nodeId);
}

/**
 * Whether the options are those of a node of a JetStream cluster: a name, a cluster name and routes, and no streaming mode
 * of its own. Streaming servers with different IDs are not a cluster, even if their NATS servers are.
 */
function isJetStreamNode({ streaming, nats }: Options): boolean {
  const { cluster, ftGroup, partitioning, clusterId } = streaming;
  const hasRoutes = nats.cluster.port !== 0 && (nats.routes ?? []).length > 0;
  const hasOwnMode = cluster.clustered || ftGroup !== "" || partitioning ||
    clusterId !== defaultOptions().streaming.clusterId;
  return nats.serverName !== "" && nats.cluster.name !== "" && hasRoutes && !hasOwnMode;
}

/**
 * JetStream selects the file store if it has a directory. A cluster node needs one, so it falls back to the temporary
 * directory, as nats-server does. A standalone server without a directory stays in memory: it may have no writable disk,
 * share the machine with others, or be expected to start empty.
 */
function chooseStore(options: Options, env: Environment): void {
  const { streaming, nats } = options;
  const isNode = isJetStreamNode(options);
  const isOnDisk = nats.jetstream && streaming.natsServer === "" && (nats.storeDir !== "" || isNode);
  streaming.store = isOnDisk ? "FILE" : "MEMORY";
  if (!isOnDisk) return;
  if (streaming.dir === "" && nats.storeDir !== "") streaming.dir = `${nats.storeDir}/streaming`;
  if (streaming.dir === "") {
    const node = [nats.cluster.name, nats.serverName].map(pathSegment).join("/");
    streaming.dir = `${defaultStoreDir(env)}/streaming/${node}`;
    streaming.isDirTemporary = true;
  }
  if (!isNode) return;
  streaming.cluster.clustered = true;
  streaming.cluster.nodeId ||= nats.serverName;
  // This is a majority whether or not the routes include this server.
  streaming.cluster.leastNodes = Math.max(2, new Set(nats.routes).size);
}

/** Returns `streaming` with those options of `source` that JetStream can select: the store, its key and a cluster. */
export function withStoreOf(source: Options["streaming"], streaming: Options["streaming"]): Options["streaming"] {
  const { store, dir, isDirTemporary, encrypt, encryptionKey, encryptionCipher, cluster } = source;
  const { isDirTemporary: _, ...rest } = streaming;
  const encryption = { encrypt, encryptionKey, encryptionCipher };
  return { ...rest, store, dir, ...(isDirTemporary && { isDirTemporary }), ...encryption, cluster };
}

/** Returns the fields whose rows have `isLimit`. */
export function natsLimitsOf(nats: NatsOptions): NatsLimits {
  const fields = new Set<unknown>(OPTION_ROWS.filter(({ isLimit }) => isLimit).map(({ field }) => field));
  return Object.fromEntries(Object.entries(nats).filter(([name]) => fields.has(`nats.${name}`))) as NatsLimits;
}

/** Returns the `store_dir` that nats-server uses when it is given none. */
export function defaultStoreDir(env: Environment): string {
  const named = ["TMPDIR", "TMP", "TEMP"].map((name) => variableOf(env, name)).find((path) => (path ?? "") !== "");
  return `${(named ?? "/tmp").replace(/[\\/]+$/, "")}/nats`;
}

/** Escapes a name so that it is one path segment, and different names give different segments. */
function pathSegment(name: string): string {
  return name.replaceAll(/[^\w-]/gu, (character) => `%${character.codePointAt(0)!.toString(16)}%`);
}
