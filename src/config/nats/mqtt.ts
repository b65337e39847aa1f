/** Reads the `mqtt` block of the NATS server. */
import { type ConfigIo, ConfigMap, type Entry, natsKind, openErrorText } from "../language/mod.ts";
import type { NatsMqttOptions, NatsOptions } from "../nats_options.ts";
import { canonicalKey } from "../rows/mod.ts";
import { readBridges } from "./bridges.ts";
import { readFleet } from "./fleet.ts";
import { parseAccessFile, parsePasswordFile } from "./mosquitto_files.ts";
import { readAddressKey, readListen } from "./listen.ts";
import type { NatsProblems } from "./problems.ts";
import { readTls } from "./tls.ts";
import { readPortLogins, readTimeout } from "./web_socket.ts";
import { mqttDefaults } from "../defaults.ts";

type Field<Type> = { [K in keyof NatsMqttOptions]: NatsMqttOptions[K] extends Type ? K : never }[keyof NatsMqttOptions];

/** The field and the range of each integer. A 0 in the range selects the default, except in {@link UNLIMITED_AT_0}. */
const INTEGERS: ReadonlyMap<string, readonly [Field<number>, min: number, max: number]> = new Map([
  ["max_ack_pending", ["maxAckPending", 0, 65_535]],
  ["stream_replicas", ["streamReplicas", 0, 5]],
  ["max_keep_alive", ["maxKeepAlive", 0, 65_535]],
  ["max_sessions", ["maxSessions", 1, Number.MAX_SAFE_INTEGER]],
  ["max_retained_messages", ["maxRetained", 1, Number.MAX_SAFE_INTEGER]],
  ["max_subscriptions", ["maxSubscriptions", 1, Number.MAX_SAFE_INTEGER]],
  ["max_queued_messages", ["maxQueuedMessages", 0, Number.MAX_SAFE_INTEGER]],
  ["max_queued_bytes", ["maxQueuedBytes", 0, Number.MAX_SAFE_INTEGER]],
]);
/** As in Mosquitto. */
const UNLIMITED_AT_0 = ["max_queued_messages", "max_queued_bytes"];
const DURATIONS: ReadonlyMap<string, Field<number>> = new Map([
  ["ack_wait", "ackWait"],
  ["js_api_timeout", "streamTimeout"],
  ["consumer_inactive_threshold", "inactiveThreshold"],
]);
const WITHOUT_CONSUMERS = ["consumer_replicas", "consumer_memory_storage"];

export function readMqtt(entry: Entry, nats: NatsOptions, problems: NatsProblems, io: ConfigIo): void {
  const { value } = entry;
  if (value instanceof ConfigMap) {
    for (const part of value.entries.values()) readPart(part, nats.mqtt ??= mqttDefaults(), problems, io);
  } else if (value !== false && !entry.used) {
    problems.error(entry, `Expected mqtt to be a map, got ${natsKind(value)}`);
  }
}

function readPart(part: Entry, to: NatsMqttOptions, problems: NatsProblems, io: ConfigIo): void {
  const key = canonicalKey("nats.mqtt", part.key) ?? "";
  if (readAddressKey(key, part, to, problems) || readNumber(key, part, to, problems)) return;
  if (key === "password_file" || key === "acl_file") return readMosquittoFile(key, part, to, problems, io);
  if (key === "tls") to.tls = readTls(part, false, problems, io) ?? to.tls;
  else if (key === "bridges") to.bridges = readBridges(part, problems, io);
  else if (key === "fleet") to.fleet = readFleet(part, problems);
  else if (key === "use_username_as_clientid") to.usesUserAsClientId = problems.boolean(part) ?? false;
  else if (key === "authorization") readPortLogins(part, to, problems);
  else if (key === "no_auth_user") to.noAuthUser = problems.string(part) ?? to.noAuthUser;
  else if (key === "allow_anonymous") to.allowsAnonymous = problems.boolean(part) ?? false;
  else if (key === "use_identity_as_username") to.usesCommonName = problems.boolean(part) ?? false;
  else if (key === "account") to.account = problems.string(part) ?? "";
  else if (key === "tls_listen") readTlsAddress(part, to, problems);
  else if (key === "js_domain") to.domain = problems.string(part) ?? to.domain;
  else if (key === "reject_qos2_publish") to.rejectsQos2 = problems.boolean(part) ?? to.rejectsQos2;
  else if (key === "downgrade_qos2_subscribe") to.downgradesQos2 = problems.boolean(part) ?? to.downgradesQos2;
  else if (!WITHOUT_CONSUMERS.includes(part.key.toLowerCase())) problems.unknownField(part);
  else if (part.value !== false && part.value !== 0n) {
    problems.error(part, `"${part.key}" is not supported: every node stores the sessions on disk, so remove it`);
  }
}

function readTlsAddress(part: Entry, to: NatsMqttOptions, problems: NatsProblems): void {
  const address = readListen(part, problems);
  if (address !== undefined && address.port !== 0) to.tlsListen = address;
}

/** A command that only connects to the server may not be allowed to read the file. */
function readMosquittoFile(key: string, part: Entry, to: NatsMqttOptions, problems: NatsProblems, io: ConfigIo): void {
  const path = problems.string(part);
  if (path === undefined) return;
  let text: string;
  try {
    text = io.startsNothing ? "" : io.read(path);
  } catch (cause) {
    return problems.error(part, `error reading "${key}": ${openErrorText(path, cause)}`);
  }
  if (key === "acl_file") to.accessFile = parseAccessFile(text, path, problems);
  else to.passwords = parsePasswordFile(text, path, problems);
}

/** Returns `false` for a key that is neither an integer nor a duration. */
function readNumber(key: string, part: Entry, to: NatsMqttOptions, problems: NatsProblems): boolean {
  const duration = DURATIONS.get(key);
  const [field, min = 0, max = Number.MAX_SAFE_INTEGER] = INTEGERS.get(key) ?? [duration];
  if (field === undefined) return false;
  const value = duration === undefined ? problems.integer(part) : readTimeout(part, problems, key);
  if (value !== undefined && (value < min || value > max)) {
    const range = max === Number.MAX_SAFE_INTEGER ? `be at least ${min}` : `in [${min}..${max}] range`;
    problems.error(part, `invalid value ${value} of "${part.key}", should ${range}`);
  } else if (value === 0 && UNLIMITED_AT_0.includes(key)) to[field] = max;
  else to[field] = value || to[field];
  return true;
}
