/** Reads the `bridges` block of `mqtt`. No error quotes a URL, which may hold a secret. */
import { hostPort } from "../../protocol/addresses.ts";
import { BRIDGE_WINDOW_MAX, type BridgeUrl, loopWithoutMqtt5 } from "../../protocol/bridge_settings.ts";
import { type ConfigIo, ConfigMap, type Entry, natsKind, type Node } from "../language/mod.ts";
import type { NatsBridge } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readDuration, readProxy } from "./leaf_nodes_transport.ts";
import type { NatsProblems } from "./problems.ts";
import { readTls } from "./tls.ts";

type Draft = { -readonly [Key in keyof NatsBridge]: NatsBridge[Key] };

const PORTS: ReadonlyMap<string, number> = new Map([["mqtt:", 1883], ["mqtts:", 8883], ["ws:", 80], ["wss:", 443]]);
const TEXTS = [["user", "user"], ["password", "password"], ["client_id", "clientId"], ["account", "account"]] as const;
const FILTERS = [["out", "outbound"], ["in", "inbound"], ["skip", "skipped"]] as const;
/** The key, the field and the range of each integer. */
const INTEGERS = [
  ["max_bytes", "maxBytes", 1_024, Number.MAX_SAFE_INTEGER],
  ["max_inflight", "maxInFlight", 1, BRIDGE_WINDOW_MAX],
  ["max_packet_size", "maxPacketSize", 64, 268_435_460],
] as const;
const VERSIONS: ReadonlyMap<string, 4 | 5> = new Map([["5", 5], ["5.0", 5], ["3.1.1", 4]]);
/** In characters, so that a text fits into an MQTT string together with a prefix. */
const TEXT_MAX = 10_000;
const INVALID_FILTER = /^$|[^/][+#]|\+[^/]|#[^]|\0/;
const RESERVED = /^(\$(SYS|JS|JSC|NRG|MQTT\w*|share)|_STAN|_GR_)(\/|$)/;

export function readBridges(entry: Entry, problems: NatsProblems, io: ConfigIo): NatsBridge[] {
  if (!(entry.value instanceof ConfigMap)) {
    problems.error(entry, `Expected bridges to be a map of names, got ${natsKind(entry.value)}`);
    return [];
  }
  return [...entry.value.entries.values()].flatMap((each) => {
    if (each.value instanceof ConfigMap) return [readBridge(each, each.value, problems, io)];
    if (!each.used) problems.error(each, `"${each.key}" must be in a named bridge: bridges { hub { url: … } }`);
    return [];
  });
}

function readBridge(entry: Entry, map: ConfigMap, problems: NatsProblems, io: ConfigIo): NatsBridge {
  const bridge: Draft = {
    ...{ name: entry.key, account: "", urls: [], clientId: "", user: "", password: "", prefix: "" },
    ...{ outbound: [], inbound: [], skipped: [], streams: [] },
    ...{ maxBytes: 1024 ** 3, discardsOld: false, keepAlive: 60_000 },
  };
  const errors = problems.errors.length;
  for (const part of map.entries.values()) readPart(part, bridge, problems, io);
  bridge.clientId ||= bridge.user;
  const refusal = problems.errors.length > errors ? undefined : refusalOf(bridge);
  if (refusal !== undefined) problems.error(entry, `bridge ${JSON.stringify(bridge.name)}: ${refusal}`);
  return bridge;
}

function refusalOf(bridge: NatsBridge): string | undefined {
  const { name, urls, clientId, outbound, inbound, streams, tls, version } = bridge;
  if (!/^[\w-]{1,64}$/.test(name)) return 'its name must be up to 64 letters, digits, "_" and "-"';
  if (urls.length === 0) return 'it needs "url", e.g. "mqtts://hub.example.com:8883"';
  if (clientId === "") return 'it needs "user" or "client_id", which names its session at the remote';
  const isIdle = outbound.length + inbound.length + streams.length === 0 && bridge.status === undefined;
  if (isIdle) return 'it needs "out", "in" or "streams"';
  const plain = tls && urls.find(({ isSecure }) => !isSecure);
  if (plain !== undefined) return `"tls" has no effect on ${plain.name}: use mqtts:// or wss://`;
  return version === 4 ? loopWithoutMqtt5(bridge) : undefined;
}

function readPart(part: Entry, to: Draft, problems: NatsProblems, io: ConfigIo): void {
  const key = canonicalKey("nats.mqtt.bridges", part.key);
  const invalid = (wanted: string, at: Node = part) => problems.error(at, `"${part.key}" of a bridge ${wanted}`);
  const text = (node: Node = part) => {
    const value = problems.string(node) ?? "";
    if (value.length > TEXT_MAX) invalid(`has more than ${TEXT_MAX} characters`, node);
    return value;
  };
  const nodes = Array.isArray(part.value) ? part.value : [part];
  const [, textField] = TEXTS.find(([name]) => name === key) ?? [];
  const [, filterField] = FILTERS.find(([name]) => name === key) ?? [];
  const integer = INTEGERS.find(([name]) => name === key);
  if (textField !== undefined) to[textField] = text();
  else if (filterField !== undefined) {
    to[filterField] = [...new Set(nodes.map((node) => checkedFilter(text(node), (why) => invalid(why, node))))];
  } else if (integer !== undefined) {
    const [, field, min, max] = integer;
    to[field] = problems.integer(part) ?? min;
    if (to[field] < min) invalid(`must be at least ${min}`);
    if (to[field] > max) invalid(`must be at most ${max}`);
  } else if (key === "url") to.urls = nodes.flatMap((node) => urlOf(text(node), (why) => invalid(why, node)));
  else if (key === "streams") to.streams = [...new Set(nodes.map((node) => text(node)))];
  else if (key === "prefix") {
    to.prefix = text();
    if (!/^([^+#\0]*\/)?$/.test(to.prefix)) invalid('must end with "/" and have no wildcard, e.g. "sites/gw1/"');
  } else if (key === "status") {
    to.status = text();
    if (!/^[^+#\0]+$/.test(to.status)) invalid('must be a topic without a wildcard, e.g. "sites/gw1/status"');
  } else if (key === "discard") {
    to.discardsOld = part.value === "old";
    if (part.value !== "old" && part.value !== "new") invalid("must be old or new");
  } else if (key === "qos") {
    to.qos = part.value === 1n ? 1 : 2;
    if (part.value !== 1n && part.value !== 2n) invalid("must be 1 or 2: only an ack shows that a message has arrived");
  } else if (key === "protocol") {
    to.version = VERSIONS.get(String(part.value)) ?? (invalid('must be "5" or "3.1.1"'), 5);
  } else if (key === "keep_alive") {
    to.keepAlive = 1_000 * Math.ceil(readDuration(part, problems) / 1_000);
    if (to.keepAlive < 2_000 || to.keepAlive > 65_535_000) invalid('must be from "2s" to "18h"');
  } else if (key === "tls") readBridgeTls(part, to, problems, io);
  else if (key === "proxy") to.proxy = readProxy(part, problems);
  else problems.unknownField(part);
}

function checkedFilter(filter: string, invalid: (why: string) => void): string {
  const shown = JSON.stringify(filter);
  if (INVALID_FILTER.test(filter)) invalid(`has ${shown}, which is no topic filter such as "sensors/#"`);
  else if (/(^|\.)(>$|\*\.)|\.\*$/.test(filter)) invalid(`has the subject ${shown}: write a topic filter, with / + #`);
  else if (RESERVED.test(filter)) invalid(`has ${shown}, which is reserved`);
  return filter;
}

function urlOf(text: string, invalid: (why: string) => void): BridgeUrl[] {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const usualPort = url && PORTS.get(url.protocol);
  if (url === undefined || usualPort === undefined || url.hostname === "") {
    return (invalid("must be mqtt://, mqtts://, ws:// or wss://, and a host"), []);
  }
  if (url.username !== "" || url.password !== "") return (invalid('has a login: use "user" and "password"'), []);
  const isWebSocket = url.protocol.startsWith("ws");
  if (!isWebSocket && (url.pathname.length > 1 || url.search !== "")) return (invalid('has a path: use "prefix"'), []);
  const [host, port] = [url.hostname.replace(/^\[|\]$/g, ""), Number(url.port) || usualPort];
  const path = url.pathname === "/" && !/^[^?]*\/(\?|$)/.test(text) ? "/mqtt" : url.pathname;
  return [{
    ...{ name: `${url.protocol}//${hostPort(host, port)}`, host, port },
    isSecure: url.protocol === "mqtts:" || url.protocol === "wss:",
    ...isWebSocket && { webSocketPath: path + url.search },
  }];
}

/** Only a bridge has `alpn`, so the common reader gets the block without it. */
function readBridgeTls(entry: Entry, to: Draft, problems: NatsProblems, io: ConfigIo): void {
  if (!(entry.value instanceof ConfigMap)) return problems.wrongType(entry, "map[string]interface {}");
  const [alpn, rest] = [entry.value.find("alpn"), new ConfigMap()];
  for (const part of entry.value.entries.values()) if (part !== alpn) rest.set(part);
  to.tls = readTls({ ...entry, value: rest }, false, problems, io);
  if (alpn === undefined) return;
  to.alpn = (Array.isArray(alpn.value) ? alpn.value : [alpn]).map((node) => problems.string(node) ?? "");
  if (!to.alpn.every((name) => /^[!-~]{1,255}$/.test(name))) problems.error(alpn, '"alpn" needs names such as "mqtt"');
}
