/** Validates the options as a whole, so that a start fails before anything is opened or written. */
import { parseNatsUrl, splitHostPort } from "./addresses.ts";
import { hasWildcard, isChannelPattern, matches } from "../protocol/subjects/subjects.ts";
import { ENCRYPTION_KEY_VARIABLE } from "./effective_options.ts";
import { type ConfigError, type ConfigIo, millisText, variableOf } from "./language/mod.ts";
import { hasBroker, refusalOfBridges } from "./bridge_checks.ts";
import { refusalOfMqttLogin, refusalOfSecret } from "./login_checks.ts";
import { isHash } from "../protocol/accounts/password_hashes.ts";
import { isNatsOnly } from "./nats_only.ts";
import { isPublicKey } from "../protocol/accounts/nkeys.ts";
import type { NatsOptions, PortLogins } from "./nats_options.ts";
import { clusterRows, fileStoreRows, getField, limitRows, type OptionField, type OptionRow } from "./rows/mod.ts";
import type { Options, StreamingOptions } from "./options.ts";
import { listedStores, type StoreType } from "./store_type.ts";
import { MQTT_ACCOUNT } from "../protocol/mqtt_names.ts";

/** Why the server must not start. */
export interface StartRefusal {
  /** The fatal log line without level, e.g. `STREAM: Failed to start: unsupported store type: XYZ`. */
  readonly line: string;
  /** A remedy, if the line does not imply one. It is logged first. */
  readonly hint?: string;
}

/** Returns an error that is found before there is a logger. It is printed on stdout, with exit code 1. */
export function checkBeforeLogging({ streaming }: Options, stores: readonly StoreType[] = []): string | undefined {
  const { cluster, store } = streaming;
  if (!cluster.clustered) return undefined;
  if (forgets(store, stores)) return `stan: clustering mode not supported with ${store} store type`;
  if (streaming.partitioning) return "stan: channels partitioning in clustering mode is not supported";
  if (streaming.ftGroup !== "") return "stan: fault tolerance in clustering mode is not supported";
  return undefined;
}

/** Warns of an unused directory: the operator expects messages to survive a restart. */
export function unusedFolder(
  { streaming: { store, dir }, nats }: Options,
  stores: readonly StoreType[] = [],
): string[] {
  if ((dir || nats.storeDir) === "" || !forgets(store, stores)) return [];
  const cause = dir === "" && !nats.jetstream
    ? "-sd needs -js, and -dir needs -store file"
    : "the option -store file is missing";
  return [`messages are kept only in memory, not in ${JSON.stringify(dir || nats.storeDir)}: ${cause}`];
}

/** Warns of MQTT wildcards in declared subjects: devices would get their acks while the stream stays empty. */
export function topicFilters({ nats: { declaredStreams = [] } }: Options): string[] {
  return declaredStreams.flatMap(({ label, config, consumers }) => {
    const fields = [config, ...consumers.map((each) => each.config)] as readonly Record<string, unknown>[];
    const subjects = fields.flatMap((each) => [each.subjects, each.filter_subject, each.filter_subjects].flat());
    return subjects.filter((each) => typeof each === "string").filter((each) => /(^|[/.])(#$|\+([/.]|$))/.test(each))
      .map((subject) => {
        const meant = subject.split(/[/.]/).map((level) => level === "#" ? ">" : level === "+" ? "*" : level).join(".");
        return `${label}: ${JSON.stringify(subject)} is an MQTT topic filter, which matches nothing as a subject: ` +
          `write ${JSON.stringify(meant)}`;
      });
  });
}

/** Warns of an unused key: the operator expects messages to be encrypted. */
export function unusedKey({ streaming }: Options, env: ConfigIo["env"], stores: readonly StoreType[] = []): string[] {
  if (streaming.encrypt || forgets(streaming.store, stores)) return [];
  if ((variableOf(env, ENCRYPTION_KEY_VARIABLE) ?? "") === "") return [];
  return [
    `messages are stored without encryption, although ${ENCRYPTION_KEY_VARIABLE} is set: the option -encrypt is missing`,
  ];
}

function forgets(store: string, stores: readonly StoreType[]): boolean {
  return stores.some(({ name, forgets }) => name === store && forgets === true);
}

/**
 * Returns the first reason not to start, or `undefined` if none can be found without I/O. `stores` are the available
 * types; if absent, the type is checked when the store is opened.
 */
export function checkStart(options: Options, stores?: readonly StoreType[]): StartRefusal | undefined {
  return checkValues(options, stores) ?? checkCredentials(options);
}

/** Like {@link checkStart}, without checking the credentials of the server's own connections. */
export function checkValues({ streaming, nats }: Options, stores?: readonly StoreType[]): StartRefusal | undefined {
  const reason = checkEncryption(streaming) ?? checkStore(streaming, stores) ?? checkNatsUrl(streaming) ??
    checkClusterId(streaming) ??
    checkCluster(streaming);
  if (reason !== undefined) return { line: `STREAM: Failed to start: ${reason}` };
  return checkNats(streaming, nats) ?? checkModes(streaming, stores);
}

function checkEncryption({ encrypt, encryptionKey, encryptionCipher }: StreamingOptions): string | undefined {
  if (!encrypt) return undefined;
  if (encryptionKey === null || encryptionKey === "") return "encryption key required";
  return ["", "AES", "CHACHA"].includes(encryptionCipher.toUpperCase()) ? undefined : "encryption cipher not supported";
}

function checkStore(streaming: StreamingOptions, stores: readonly StoreType[] | undefined): string | undefined {
  const type = stores?.find(({ name }) => name === streaming.store);
  if (stores !== undefined && type === undefined) return `unsupported store type: ${streaming.store}`;
  if (type?.needsFolder === true && streaming.dir === "") {
    return `for ${type.name} stores, root directory must be specified`;
  }
  if (streaming.store === "SQL" && !["mysql", "postgres"].includes(streaming.sql.driver)) {
    return `sql: unknown driver "${streaming.sql.driver}" (forgotten import?)`;
  }
  const limits = checkRows(limitRows, streaming) ?? checkChannels(streaming);
  if (limits !== undefined) return limits;
  return streaming.store === "FILE" ? checkRows(fileStoreRows, streaming) : undefined;
}

function checkRows(rows: readonly OptionRow[], streaming: StreamingOptions): string | undefined {
  const options = { streaming } as Options;
  for (const { check, field } of rows) {
    const fault = check === undefined || field === undefined
      ? undefined
      : check(getField(options, field as OptionField) as never);
    if (fault !== undefined) return fault;
  }
  return undefined;
}

/** `<n>` of the error is the first count above the limit. */
function checkChannels({ limits, partitioning }: StreamingOptions): string | undefined {
  const wrong = limits.channels.find(({ name }) => !isChannelPattern(name));
  if (wrong !== undefined) return `invalid channel name "${wrong.name}"`;
  const targets = [limits, ...limits.channels].flatMap(({ deadLetter = "" }) => deadLetter || []);
  const foreign = targets.find((target) => !limits.channels.some(({ name }) => matches(name, target)));
  if (partitioning && foreign !== undefined) {
    return `dead_letter: channel ${
      JSON.stringify(foreign)
    } is none of those that this server has: name it among its channels`;
  }
  const literal = limits.channels.filter(({ name }) => !hasWildcard(name)).length;
  if (limits.maxChannels === 0 || literal <= limits.maxChannels) return undefined;
  return `too many channels defined (${
    limits.maxChannels + 1
  }). The max channels limit is set to ${limits.maxChannels}`;
}

/** One URL without credentials must be `scheme://host:port`; lists are taken as they are. */
function checkNatsUrl({ natsServer }: StreamingOptions): string | undefined {
  if (natsServer === "" || /[@,]/.test(natsServer)) return undefined;
  try {
    const { address } = parseNatsUrl(natsServer);
    if (!natsServer.includes("://")) return `malformed url: ${natsServer}`;
    splitHostPort(address);
    return undefined;
  } catch (cause) {
    return (cause as ConfigError).message;
  }
}

/** The id is part of subjects. */
function checkClusterId({ clusterId }: StreamingOptions): string | undefined {
  const usable = /^[^\s]+$/.test(clusterId) &&
    !clusterId.split(".").some((token) => token === "" || token === "*" || token === ">");
  return usable ? undefined : "could not subscribe to discover subject: nats: invalid subject";
}

function checkCluster({ cluster }: StreamingOptions): string | undefined {
  if (!cluster.clustered) return undefined;
  return checkPeers(cluster) ?? checkClusterRows(cluster) ?? checkTimeouts(cluster);
}

type Cluster = StreamingOptions["cluster"];

function checkPeers({ peers }: Cluster): string | undefined {
  const list = peers ?? [];
  if (list.includes("")) return `empty ID in configuration: [${list.join(" ")}]`;
  const twice = list.find((peer, index) => list.indexOf(peer) !== index);
  return twice === undefined ? undefined : `found duplicate ID in configuration: ${twice}`;
}

function checkClusterRows(cluster: Cluster): string | undefined {
  return checkRows(clusterRows, { cluster } as StreamingOptions);
}

/** Values that the Go server assumes where only some of the timeouts are set, milliseconds. */
const GO_TIMEOUTS = { heartbeat: 2_000, election: 2_000, lease: 1_000 } as const;

function checkTimeouts(cluster: Cluster): string | undefined {
  const heartbeat = cluster.raftHeartbeatTimeout || GO_TIMEOUTS.heartbeat;
  const election = cluster.raftElectionTimeout || GO_TIMEOUTS.election;
  const lease = cluster.raftLeaseTimeout || GO_TIMEOUTS.lease;
  if (election < heartbeat) {
    return `ElectionTimeout (${millisText(election)}) must be equal or greater than Heartbeat Timeout (${
      millisText(heartbeat)
    })`;
  }
  if (lease > heartbeat) {
    return `LeaderLeaseTimeout (${millisText(lease)}) cannot be larger than heartbeat timeout (${
      millisText(heartbeat)
    })`;
  }
  return undefined;
}

/** The embedded server's own checks. */
function checkNats(streaming: StreamingOptions, nats: NatsOptions): StartRefusal | undefined {
  if (hasBroker(nats) && !nats.jetstream) {
    return {
      line:
        "STREAM: Failed to start: mqtt requires JetStream, which stores its sessions: add -js, or a jetstream block",
    };
  }
  const hint = natsHint(nats);
  if (hint !== undefined) return { line: "STREAM: Failed to start: no NATS Server object returned", hint };
  const refusal = nats.jetstream ? refusalOfJetStream(streaming, nats) : undefined;
  if (refusal !== undefined) return { line: `STREAM: Failed to start: JetStream ${refusal}` };
  if (nats.httpPort !== 0 && nats.httpsPort !== 0) {
    return {
      line: `Can't start monitoring: can't specify both HTTP (${nats.httpPort}) and HTTPs (${nats.httpsPort}) ports`,
    };
  }
  if (nats.httpsPort !== 0 && (nats.tls === undefined || nats.tls.certFile === "")) {
    return { line: "Can't start monitoring: TLS cert and key required for HTTPS" };
  }
  if (streaming.natsServer !== "" && hasBroker(nats)) {
    return { line: "STREAM: Failed to start: mqtt requires the embedded NATS server: remove nats_server_url, or mqtt" };
  }
  if (streaming.natsServer === "" && nats.routes !== null && nats.routes.length > 0 && nats.cluster.port === 0) {
    return { line: "STREAM: Failed to start: solicited routes require cluster capabilities, e.g. --cluster" };
  }
  return undefined;
}

function refusalOfJetStream({ partitioning }: StreamingOptions, nats: NatsOptions): string | undefined {
  if (partitioning) return "cannot be served by servers that share the channels: remove partitioning, or jetstream";
  return nats.noHeaderSupport ? "needs headers: remove no_header_support, or jetstream" : undefined;
}

function natsHint(nats: NatsOptions): string | undefined {
  if (nats.maxPayload > nats.maxPending) {
    return `max_payload (${nats.maxPayload}) cannot be higher than max_pending (${nats.maxPending})`;
  }
  if (nats.lameDuckGracePeriod >= nats.lameDuckDuration) {
    return `lame_duck_grace_period (${millisText(nats.lameDuckGracePeriod)}) must be below lame_duck_duration ` +
      `(${millisText(nats.lameDuckDuration)})`;
  }
  return refusalOfOperator(nats) ?? refusalOfSystemAccount(nats) ?? refusalOfGuest(nats, nats.noAuthUser) ??
    refusalOfWebSocket(nats) ??
    refusalOfMqtt(nats) ?? refusalOfLeafNodes(nats) ?? refusalOfCallout(nats) ?? refusalOfDefaultDomain(nats) ??
    refusalOfSecret(nats);
}

function refusalOfDefaultDomain(
  { defaultDomains = [], accounts, operators, systemAccount }: NatsOptions,
): string | undefined {
  for (const { account: name, domain } of defaultDomains) {
    const account = accounts.find((each) => each.name === name);
    const exists = operators.keys.length > 0 ? isPublicKey(name, "account") : name === "$G" || account !== undefined;
    const subject = `default_js_domain: account ${JSON.stringify(name)}`;
    if (name === systemAccount) return `${subject} is the system account`;
    if (!exists) return `${subject} does not exist`;
    if (domain !== "" && account?.jetstream === true) return `${subject} has JetStream on this server`;
    if (/[\s.*>]/.test(domain)) return `${subject} has an invalid domain name`;
  }
  return undefined;
}

function refusalOfCallout({ authCallout, operators, accounts, systemAccount }: NatsOptions): string | undefined {
  if (authCallout === undefined) return undefined;
  if (operators.keys.length > 0) return "operators do not allow authorization callouts to be configured directly";
  const known = ["$G", systemAccount, ...accounts.map(({ name }) => name)];
  const missing = [authCallout.account, ...authCallout.allowedAccounts].find((name) => !known.includes(name));
  return missing === undefined ? undefined : `auth_callout account "${missing}" not found in configured accounts`;
}

function refusalOfOperator({ operators, accounts, users, nkeys, systemAccount }: NatsOptions): string | undefined {
  const { keys, resolver, systemAccounts } = operators;
  if (keys.length === 0) return undefined;
  if (resolver === undefined) return "operators require an account resolver to be configured";
  if (accounts.length > 0) return "operators do not allow Accounts to be configured directly";
  if (users.length + nkeys.length > 0) return "operators do not allow users to be configured directly";
  const named = systemAccounts.filter((name) => name !== "");
  return named.length === 0 || named.includes(systemAccount)
    ? undefined
    : "system_account in config and operator JWT must be identical";
}

/** Requests to a system account that does not exist would get no reply. */
function refusalOfSystemAccount({ operators, accounts, systemAccount: name }: NatsOptions): string | undefined {
  const known = operators.keys.length > 0 || ["", "$SYS", ...accounts.map((account) => account.name)].includes(name);
  return known ? undefined : `error resolving system account: there is no account ${JSON.stringify(name)}`;
}

function refusalOfGuest({ users, nkeys }: NatsOptions, guest: string): string | undefined {
  const known = guest === "" || users.some(({ user }) => user === guest) || nkeys.some(({ nkey }) => nkey === guest);
  return known ? undefined : `no_auth_user: "${guest}" is not one of the users`;
}

/** The accounts that leaf connections name must exist. */
function refusalOfLeafNodes({ leafNodes, accounts, systemAccount, operators }: NatsOptions): string | undefined {
  if (operators.keys.length > 0) {
    if (leafNodes.users.length > 0) return "operator mode does not allow specifying user in leafnode config";
    const isComplete = leafNodes.remotes.every(({ account }) => isPublicKey(account, "account"));
    return isComplete
      ? undefined
      : 'operator mode requires account nkeys in remotes: add "account", a public key that begins with A, to each';
  }
  const known = ["", "$G", "$SYS", systemAccount, ...accounts.map(({ name }) => name)];
  const missing = (names: readonly { account: string }[]) => names.find(({ account }) => !known.includes(account));
  const [user, remote] = [missing([leafNodes, ...leafNodes.users]), missing(leafNodes.remotes)];
  if (user !== undefined) return `cannot find local account "${user.account}" specified in leafnode authorization`;
  return remote && `cannot find local account "${remote.account}" specified in leafnode remote`;
}

function refusalOfWebSocket(nats: NatsOptions): string | undefined {
  const { port, tls, noTls, jwtCookie } = nats.webSocket;
  if (port === 0) return undefined;
  if (tls === undefined && !noTls) {
    return 'websocket requires TLS configuration: add "tls" to it, or "no_tls: true" behind a proxy that encrypts';
  }
  if (jwtCookie !== "" && nats.operators.keys.length === 0) {
    return "trusted operators or trusted keys configuration is required for JWT authentication via cookie " +
      JSON.stringify(jwtCookie);
  }
  return refusalOfPortLogin("websocket", nats, nats.webSocket);
}

function refusalOfPortLogin(
  name: string,
  nats: NatsOptions,
  { user, token, noAuthUser }: PortLogins,
): string | undefined {
  const extra = user !== "" ? "username" : token !== "" ? "token" : undefined;
  if (extra !== undefined && nats.users.length + nats.nkeys.length > 0) {
    return `${name} authentication ${extra} not compatible with presence of users/nkeys`;
  }
  const refusal = refusalOfGuest(nats, noAuthUser);
  return refusal === undefined ? undefined : `${name} ${refusal}`;
}

function refusalOfMqtt(nats: NatsOptions): string | undefined {
  if (nats.mqtt === undefined || !hasBroker(nats)) return undefined;
  const { domain } = nats.mqtt;
  if (domain !== "" && domain !== nats.jetstreamDomain) {
    return `mqtt js_domain ${
      JSON.stringify(domain)
    } is not this server's JetStream domain: remove it to store the sessions here`;
  }
  if (nats.systemAccount === MQTT_ACCOUNT || nats.accounts.some(({ name }) => name === MQTT_ACCOUNT)) {
    return `mqtt reserves the account name "${MQTT_ACCOUNT}": rename the account`;
  }
  return refusalOfPortLogin("mqtt", nats, nats.mqtt) ?? refusalOfMqttLogin(nats, nats.mqtt) ?? refusalOfBridges(nats);
}

function checkModes(
  { ftGroup, store, partitioning, limits }: StreamingOptions,
  stores: readonly StoreType[] = [],
): StartRefusal | undefined {
  if (ftGroup !== "" && forgets(store, stores)) {
    const lasting = listedStores(stores.filter((type) => type.forgets !== true));
    return { line: `STREAM: Failed to start: ft: only ${lasting} stores supported in FT mode` };
  }
  if (partitioning && limits.channels.length === 0) {
    return { line: "STREAM: Failed to start: stan: no configured channel" };
  }
  return undefined;
}

const BCRYPT = /^\$2[abxy]\$\d\d\$/;

/**
 * The server's own connections to the embedded server need no login, but a configured one must be valid. Credentials
 * that cannot work are refused here; password hashes and key files are checked by the login itself.
 */
function checkCredentials(options: Options): StartRefusal | undefined {
  const { streaming, nats } = options;
  if (streaming.natsServer !== "" || streaming.credentials !== "") return undefined;
  const refusal = (hint: string): StartRefusal => ({
    line: "STREAM: Failed to start: nats: Authorization Violation",
    hint,
  });
  if (nats.operators.keys.length > 0) {
    // With JetStream and no login, the system account is the streaming account.
    if (isNatsOnly(options) || (nats.jetstream && hasSystemAccount(nats))) return undefined;
    return refusal("with an operator, streaming needs credentials of a user: name their file as streaming.credentials");
  }
  if (streaming.nkeySeedFile !== "") return undefined;
  if (nats.users.length + nats.nkeys.length === 0) return undefined;
  // The client certificate identifies the user then.
  if (nats.tls?.verifyAndMap === true) return undefined;
  const name = nats.user || streaming.username;
  const password = nats.password || streaming.password;
  if (name === "" && (nats.noAuthUser !== "" || (password === "" && nats.token === "" && streaming.token === ""))) {
    return undefined;
  }
  const user = nats.users.find((candidate) => candidate.user === name);
  if (user === undefined) return refusal("streaming.username must name one of the configured users");
  if (user.proxyRequired === true) return refusal(`the user "${name}" must not have proxy_required`);
  const { allowedConnectionTypes: types = [] } = user;
  if (types.length > 0 && !types.includes("STANDARD")) {
    return refusal(`allowed_connection_types of the user "${name}" must include STANDARD`);
  }
  if (BCRYPT.test(user.password) || isHash(user.password) || user.password === password) return undefined;
  return refusal(`streaming.password is not that of the user "${name}"`);
}

/** Whether the file or the operator's JWT names a system account. */
function hasSystemAccount({ systemAccount, operators }: NatsOptions): boolean {
  return [systemAccount, ...operators.systemAccounts].some((name) => name !== "" && name !== "$SYS");
}
