/** Puts the NATS part of a file into the options. */
import { readAuthorization } from "./authorization.ts";
import { readAccounts } from "./accounts.ts";
import { readCluster } from "./cluster.ts";
import { readJetStream } from "./jetstream.ts";
import { readLeafNodes } from "./leaf_nodes.ts";
import { readListen } from "./listen.ts";
import { readMappings } from "./mappings.ts";
import {
  readOperators,
  readPinnedAccounts,
  readPreload,
  readResolver,
  readResolverTls,
  readTrustedKeys,
} from "./operators.ts";
import { isSwitchedOff } from "./switched_off.ts";
import { NatsProblems } from "./problems.ts";
import { readProxies } from "./proxies.ts";
import { readScalar } from "./scalars.ts";
import { readTls } from "./tls.ts";
import { readWebSocket } from "./web_socket.ts";
import { NATS_KEY_REMEDIES, rowOfKey } from "../rows/mod.ts";
import type { Options } from "../options.ts";
import { cleanPath, type ConfigIo, ConfigMap, type Entry, natsKind } from "../language/mod.ts";
import { readMqtt } from "./mqtt.ts";

/**
 * Binds the top-level keys of a file. Returns all problems instead of throwing, because warnings are fatal only with
 * `-t` and in a file that was given only with `-sc`.
 */
export function bindNats(tree: ConfigMap, options: Options, file: string, io: ConfigIo): NatsProblems {
  const problems = new NatsProblems();
  const { nats } = options;
  nats.configFile = file;
  if (tree.entries.size === 0) problems.warnings.push(`${file}: config has no values or is empty`);
  // A repeated read replaces the earlier accounts and users.
  nats.users = [];
  nats.nkeys = [];
  nats.accounts = [];
  Object.assign(nats.operators, { keys: [], strictKeys: [], systemAccounts: [], pinnedAccounts: [], preload: [] });
  nats.operators.resolver = undefined;
  for (const entry of tree.entries.values()) {
    const row = rowOfKey("nats", entry.key);
    if (row === undefined) refuseUnsupported(entry, problems);
    else if (row.kind === "special") SPECIAL_READERS.get(row.keys?.[0] ?? "")?.({ entry, options, problems, io });
    else readScalar(row, entry, options, problems);
  }
  return problems;
}

/** An unsupported feature is refused rather than ignored, unless it is switched off. */
function refuseUnsupported(entry: Entry, problems: NatsProblems): void {
  const remedy = NATS_KEY_REMEDIES.get(entry.key.toLowerCase());
  if (remedy === undefined || entry.used || isSwitchedOff(entry)) return;
  problems.error(entry, `"${entry.key}" is not supported by this server: ${remedy}`);
}

interface Reading {
  readonly entry: Entry;
  readonly options: Options;
  readonly problems: NatsProblems;
  readonly io: ConfigIo;
}

/** Readers of the special keys, by the first key of their rows. */
const SPECIAL_READERS = new Map<string, (reading: Reading) => void>([
  ["listen", readClientAddress],
  ["http", (reading) => readMonitoring(reading, "httpPort")],
  ["https", (reading) => readMonitoring(reading, "httpsPort")],
  ["http_base_path", readBasePath],
  ["write_timeout", readWriteTimeout],
  ["authorization", ({ entry, options, problems }) => readAuthorization(entry, options.nats, problems)],
  ["proxies", ({ entry, options, problems }) => void (options.nats.trustedProxies = readProxies(entry, problems))],
  ["accounts", ({ entry, options, problems }) => readAccountsChecked(entry, options, problems)],
  ["operator", ({ entry, options, problems, io }) => readOperators(entry, options.nats, problems, io)],
  ["trusted_keys", ({ entry, options, problems }) => readTrustedKeys(entry, options.nats, problems)],
  ["resolver", ({ entry, options, problems }) => readResolver(entry, options.nats, problems)],
  ["resolver_tls", ({ entry, options, problems, io }) => readResolverTls(entry, options.nats, problems, io)],
  ["resolver_preload", ({ entry, options, problems }) => readPreload(entry, options.nats, problems)],
  ["resolver_pinned_accounts", ({ entry, options, problems }) => readPinnedAccounts(entry, options.nats, problems)],
  ["system_account", readSystemAccount],
  ["feature_flags", readFeatureFlags],
  ["server_tags", readServerTags],
  ["server_metadata", (reading) => void (reading.options.nats.serverMetadata = Object.fromEntries(readTexts(reading)))],
  ["default_js_domain", (reading) => {
    reading.options.nats.defaultDomains = readTexts(reading).map(([account, domain]) => ({ account, domain }));
  }],
  ["jetstream", ({ entry, options, problems }) => readJetStream(entry, options.nats, problems)],
  ["mappings", ({ entry, options, problems }) => void (options.nats.mappings = readMappings(entry, problems))],
  ["cluster", ({ entry, options, problems, io }) => readCluster(entry, options.nats, problems, io)],
  ["mqtt", ({ entry, options, problems, io }) => readMqtt(entry, options.nats, problems, io)],
  ["websocket", ({ entry, options, problems, io }) => readWebSocket(entry, options.nats, problems, io)],
  ["leafnodes", ({ entry, options, problems, io }) => readLeafNodes(entry, options.nats, problems, io)],
  ["tls", ({ entry, options, problems, io }) => {
    options.nats.tls = readTls(entry, false, problems, io) ?? options.nats.tls;
  }],
]);

function readClientAddress({ entry, options: { nats }, problems }: Reading): void {
  const address = readListen(entry, problems);
  if (address === undefined) return;
  nats.host = address.host;
  nats.port = address.port;
}

function readMonitoring({ entry, options: { nats }, problems }: Reading, field: "httpPort" | "httpsPort"): void {
  const address = readListen(entry, problems);
  if (address === undefined) return;
  nats.httpHost = address.host;
  nats[field] = address.port;
}

function readBasePath({ entry, options: { nats }, problems }: Reading): void {
  const path = problems.string(entry);
  if (path !== undefined) nats.httpBasePath = cleanPath(`/${path}`);
}

/** Earlier releases ignored this key, so another value is no error. */
function readWriteTimeout({ entry, options: { nats }, problems }: Reading): void {
  if (entry.value === "retry") nats.retriesWrites = true;
  else if (entry.value !== "close" && entry.value !== "default" && !entry.used) {
    problems.warn(entry, "write_timeout must be 'default', 'close' or 'retry'");
  }
}

/** The flags that change subjects on nats-server, each with its remedy. */
const REFUSED_FLAGS = new Map([
  ["js_ack_fc_v2", "write permissions, exports and imports for $JS.ACK.<stream>.> and $JS.FC.<stream>.>"],
  ["js_api_reply_v2", "let leaf nodes reply to mirrors and sources on _INBOX.>"],
]);

/** Earlier releases ignored this key, so a refused flag does not stop the start. */
function readFeatureFlags({ entry, problems }: Reading): void {
  for (const flag of entry.value instanceof ConfigMap ? entry.value.entries.values() : []) {
    const remedy = REFUSED_FLAGS.get(flag.key);
    if (remedy === undefined || flag.value === false) continue;
    problems.warn(flag, `feature flag "${flag.key}" is not supported by this server: remove it, and ${remedy}`);
  }
}

/** Matched in lower case only. */
function readSystemAccount({ entry, options: { nats }, problems }: Reading): void {
  if (entry.key !== entry.key.toLowerCase()) return;
  if (typeof entry.value !== "string") return problems.error(entry, "system account name must be a string");
  nats.systemAccount = entry.value;
}

function readServerTags({ entry, options: { nats }, problems }: Reading): void {
  const nodes = Array.isArray(entry.value) ? entry.value : [entry];
  const tags: string[] = [];
  for (const { value } of nodes) {
    if (typeof value !== "string") {
      return problems.error(entry, `error parsing tags: unsupported type ${natsKind(value)}`);
    }
    tags.push(value.toLowerCase());
  }
  nats.serverTags = [...new Set(tags)];
}

/** Reads a map of strings. Another type is allowed in an entry that serves as a variable. */
function readTexts({ entry, problems }: Reading): (readonly [key: string, text: string])[] {
  if (entry.value instanceof ConfigMap) {
    return [...entry.value.entries.values()].map((part) => [part.key, problems.string(part) ?? ""]);
  }
  if (!entry.used) problems.wrongType(entry, "map[string]interface {}");
  return [];
}

function readAccountsChecked(entry: Entry, options: Options, problems: NatsProblems): void {
  const { nats } = options;
  readAccounts(entry, nats, problems);
  const place = entry.value instanceof ConfigMap ? usersPlace(entry.value) : undefined;
  if (place === undefined) return;
  if (nats.user !== "") problems.error(place, "Can not have a single user/pass and accounts");
  if (nats.token !== "") problems.error(place, "Can not have a token and accounts");
}

/** The first `users` array of the accounts. */
function usersPlace(accounts: ConfigMap): Entry | undefined {
  for (const account of accounts.entries.values()) {
    const users = account.value instanceof ConfigMap ? account.value.find("users") : undefined;
    if (users !== undefined && Array.isArray(users.value) && users.value.length > 0) return users;
  }
  return undefined;
}
