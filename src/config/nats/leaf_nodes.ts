/** Reads the `leafnodes` block of the NATS server: its port for leaf nodes, and the hubs that it is a leaf of. */
import { withHashes } from "../../protocol/accounts/account_hashes.ts";
import { unresolvedHashIn } from "../../protocol/subjects/subject_transform.ts";
import { parseNatsUrl } from "../addresses.ts";
import { ConfigError, type ConfigIo, ConfigMap, type Entry, natsKind, type Node, quoted } from "../language/mod.ts";
import type { NatsLeafOptions, NatsLeafRemote, NatsOptions } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readSeconds } from "./cluster.ts";
import { readCompression, readDuration, readProxy } from "./leaf_nodes_transport.ts";
import { readAddressKey } from "./listen.ts";
import { isPublicKey } from "../../protocol/accounts/nkeys.ts";
import { readSubjects } from "./permissions.ts";
import { readSpan } from "./operators.ts";
import type { NatsProblems } from "./problems.ts";
import { readTls } from "./tls.ts";
import { emptyRemote } from "../defaults.ts";

export function readLeafNodes(entry: Entry, { leafNodes }: NatsOptions, problems: NatsProblems, io: ConfigIo): void {
  const { value } = entry;
  if (value instanceof ConfigMap) {
    for (const part of value.entries.values()) readPart(part, leafNodes, problems, io);
  } else if (value !== false && !entry.used) {
    problems.error(entry, `Expected map to define a leafnode, got ${natsKind(value)}`);
  }
}

function readPart(part: Entry, to: NatsLeafOptions, problems: NatsProblems, io: ConfigIo): void {
  const key = canonicalKey("nats.leafnodes", part.key);
  if (readAddressKey(key, part, to, problems)) return;
  switch (key) {
    case "no_advertise":
      to.noAdvertise = problems.boolean(part) ?? to.noAdvertise;
      break;
    case "tls":
      to.tls = readTls(part, false, problems, io) ?? to.tls;
      break;
    case "authorization":
      readAuthorization(part, to, problems);
      break;
    case "min_version":
      to.minVersion = readVersion(part, problems) ?? to.minVersion;
      break;
    case "reconnect":
      to.reconnect = typeof part.value === "string"
        ? readSpan(part, problems) / 1_000
        : problems.integer(part) ?? to.reconnect;
      break;
    case "remotes":
      to.remotes = readRemotes(part, problems, io);
      break;
    case "compression":
      to.compression = readCompression(part, problems);
      break;
    case "isolate_leafnode_interest":
      to.isolate = problems.boolean(part) ?? false;
      break;
    case "write_deadline":
    case "write_timeout":
    case "dial_timeout":
    case "ping_interval":
    case "ping_max":
      to.unused.push(part.key);
      break;
    default:
      problems.unknownField(part);
  }
}

function readVersion(entry: Entry, problems: NatsProblems): string | undefined {
  const version = problems.string(entry);
  if (version === undefined) return undefined;
  const [major = 0, minor = 0] = (/^v?(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1) ?? []).map(Number);
  if (major > 2 || (major === 2 && minor >= 8)) return version;
  problems.error(
    entry,
    major === 0
      ? `invalid leafnode's minimum version: ${quoted(version)}`
      : "the minimum version should be at least 2.8.0",
  );
  return undefined;
}

function readAuthorization(entry: Entry, to: NatsLeafOptions, problems: NatsProblems): void {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  for (const part of entry.value.entries.values()) {
    switch (canonicalKey("nats.leafnodes.authorization", part.key)) {
      case "user":
        to.user = problems.string(part) ?? to.user;
        break;
      case "password":
        to.password = problems.string(part) ?? to.password;
        break;
      case "nkey":
        to.nkey = readPublicKey(part, problems);
        break;
      case "account":
        to.account = problems.string(part) ?? to.account;
        break;
      case "timeout":
        to.authTimeout = readSeconds(part) ?? to.authTimeout;
        break;
      case "users":
        to.users = readUsers(part, problems);
        break;
      case "proxy_required":
        to.proxyRequired = problems.boolean(part) === true;
        break;
      default:
        problems.unknownField(part);
    }
  }
  const names = to.users.map(({ user }) => user);
  const twice = names.find((name, index) => names.indexOf(name) < index);
  if (twice !== undefined) problems.error(entry, `duplicate user ${quoted(twice)} detected in leafnode authorization`);
  if (to.users.length === 0) return;
  if (to.user !== "") problems.error(entry, "can not have a single user/pass and a users array");
  if (to.nkey !== "") problems.error(entry, "can not have a single nkey and a users array");
}

function readPublicKey(entry: Entry, problems: NatsProblems): string {
  const key = problems.string(entry) ?? "";
  if (!isPublicKey(key, "user")) problems.error(entry, "Not a valid public nkey for leafnode authorization");
  return key;
}

function readUsers(entry: Entry, problems: NatsProblems): NatsLeafOptions["users"] {
  if (!Array.isArray(entry.value)) {
    problems.error(entry, `Expected users field to be an array, got ${natsKind(entry.value)}`);
    return [];
  }
  return entry.value.flatMap((node) => {
    if (!(node.value instanceof ConfigMap)) {
      problems.error(node, `Expected user entry to be a map/struct, got ${natsKind(node.value)}`);
      return [];
    }
    const user: NatsLeafOptions["users"][number] = { user: "", password: "", account: "" };
    for (const part of node.value.entries.values()) {
      const key = canonicalKey("nats.leafnodes.authorization", part.key);
      if (key === "user" || key === "password" || key === "account") user[key] = problems.string(part) ?? "";
      else if (key === "proxy_required") user.proxyRequired = problems.boolean(part) === true;
      else problems.unknownField(part);
    }
    return [user];
  });
}

function readRemotes(entry: Entry, problems: NatsProblems, io: ConfigIo): NatsLeafRemote[] {
  if (!Array.isArray(entry.value)) {
    problems.error(entry, `Expected remotes field to be an array, got ${natsKind(entry.value)}`);
    return [];
  }
  return entry.value.flatMap((node) => {
    if (node.value instanceof ConfigMap) return [readRemote(node, node.value, problems, io)];
    problems.error(node, `Expected remote leafnode entry to be a map/struct, got ${natsKind(node.value)}`);
    return [];
  });
}

function readRemote(node: Node, map: ConfigMap, problems: NatsProblems, io: ConfigIo): NatsLeafRemote {
  const remote = emptyRemote();
  for (const part of map.entries.values()) readRemotePart(part, remote, problems, io);
  for (const list of ["denyImports", "denyExports"] as const) {
    remote[list] = remote[list].map((subject) => withHashes(subject, remote.account || "$G"));
    // As literal text, a call would deny nothing.
    for (const fault of remote[list].map(unresolvedHashIn)) if (fault !== undefined) problems.error(node, fault);
  }
  if (remote.urls.length === 0) problems.error(node, 'a remote of "leafnodes" needs "url": nats-leaf://host:port');
  if (remote.credentials !== "" && remote.nkeySeed !== "") {
    problems.error(node, "Remote leafnode can not have both creds and nkey defined");
  }
  return remote;
}

/** The fields of a remote's boolean keys. */
const SWITCHES = [
  ["no_randomize", "inOrder"],
  ["hub", "hub"],
  ["disabled", "disabled"],
  ["ws_compression", "webSocketCompression"],
  ["isolate_leafnode_interest", "isolate"],
  ["request_isolation", "requestsIsolation"],
  ["ignore_discovered_servers", "ignoresDiscoveredServers"],
] as const;

function readRemotePart(part: Entry, remote: NatsLeafRemote, problems: NatsProblems, io: ConfigIo): void {
  const key = canonicalKey("nats.leafnodes.remotes", part.key);
  const [, field] = SWITCHES.find(([name]) => name === key) ?? [];
  if (field !== undefined) return void (remote[field] = problems.boolean(part) ?? false);
  switch (key) {
    case "urls":
      remote.urls = readUrls(part, problems);
      break;
    case "account":
      remote.account = problems.string(part) ?? "";
      break;
    case "credentials":
      remote.credentials = problems.string(part) ?? "";
      break;
    case "nkey":
      remote.nkeySeed = problems.string(part) ?? "";
      break;
    case "tls":
      remote.tls = readTls(part, false, problems, io);
      break;
    case "deny_imports":
      remote.denyImports = readSubjects(part, problems, true) ?? [];
      break;
    case "deny_exports":
      remote.denyExports = readSubjects(part, problems, true) ?? [];
      break;
    case "compression":
      remote.compression = readCompression(part, problems);
      break;
    case "proxy":
      remote.proxy = readProxy(part, problems);
      break;
    case "first_info_timeout":
      remote.firstInfoTimeout = readDuration(part, problems);
      break;
    case "dial_timeout":
    case "ws_no_masking":
    case "jetstream_cluster_migrate":
      remote.unused.push(part.key);
      break;
    default:
      problems.unknownField(part);
  }
}

/** Reads one URL or an array. */
function readUrls(entry: Entry, problems: NatsProblems): string[] {
  return (Array.isArray(entry.value) ? entry.value : [entry]).flatMap((node) => {
    const url = problems.string(node)?.trim();
    if (url === undefined) return [];
    const refusal = refusalOfUrl(url);
    if (refusal === undefined) return [url];
    problems.error(node, refusal);
    return [];
  });
}

function refusalOfUrl(url: string): string | undefined {
  try {
    if (parseNatsUrl(url).host !== "") return undefined;
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
  }
  return `error parsing leafnode url [${quoted(url)}]`;
}
