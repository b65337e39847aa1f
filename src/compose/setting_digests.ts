/** Digests of the settings that all nodes of a cluster should share. Addresses, paths and names may differ. */
import { type NatsOptions, type Options, type PortLogins, RELEASE } from "../config/mod.ts";
import { sha256 } from "../protocol/bytes/sha256.ts";

/** So many passwords share a digest of this length that it cannot confirm a guess. */
const DIGEST_BYTES = 2;

/** The keys name the settings in `doctor`. A changed content needs a new key, or an upgrade would look like a difference. */
export function settingDigests({ nats, streaming }: Options): Record<string, string> {
  const settings = {
    "store_limits": streaming.limits,
    "cluster_sync": streaming.cluster.sync ?? true,
    ...streaming.natsServer === "" && natsSettings(nats),
  };
  // A node need not have every port.
  const present = Object.entries(settings).filter(([, value]) => value !== undefined);
  return { ...Object.fromEntries(present.map(([name, value]) => [name, digestOf(value)])), release: RELEASE };
}

function natsSettings(nats: NatsOptions): Record<string, unknown> {
  const { users, nkeys, authCallout, accounts, systemAccount, mappings, operators, webSocket, leafNodes } = nats;
  const mqtt = nats.mqtt?.port || nats.mqtt?.tlsListen ? nats.mqtt : undefined;
  return {
    "logins and permissions": { ...loginOf(nats), users, nkeys, authCallout },
    "users without a login": new Set([nats, webSocket, mqtt].flatMap((port) => port?.noAuthUser || [])),
    "WebSocket logins": webSocket.port === 0 ? undefined : loginOf(webSocket),
    "leaf node logins": leafNodes.port === 0
      ? undefined
      : { ...loginOf(leafNodes), ...pick(leafNodes, "users", "nkey", "account") },
    "MQTT logins": mqtt &&
      { ...loginOf(mqtt), ...pick(mqtt, "passwords", "accessFile", "allowsAnonymous", "usesCommonName", "account") },
    "use_username_as_clientid": nats.mqtt?.usesUserAsClientId === true,
    "MQTT fleet": nats.mqtt?.fleet ?? {},
    "MQTT bridges": nats.mqtt?.bridges?.length
      ? nats.mqtt.bridges.map(({ tls: _, proxy: __, ...rest }) => rest)
      : undefined,
    "accounts and mappings": { accounts, systemAccount, mappings, ...pick(operators, "keys", "pinnedAccounts") },
    "declared streams": nats.declaredStreams ?? [],
    "max_payload": nats.maxPayload,
    "limits for connections": pick(
      nats,
      "maxConnections",
      "maxSubscriptions",
      "maxSubTokens",
      "maxControlLine",
      "maxPending",
    ),
    "JetStream limits or domain": pick(
      nats,
      "jetstream",
      "jetstreamLimits",
      "jetstreamServerLimits",
      "jetstreamDomain",
    ),
    "MQTT limits": mqtt &&
      pick(mqtt, "maxSessions", "maxRetained", "maxQueuedMessages", "maxQueuedBytes", "maxSubscriptions"),
  };
}

function loginOf({ user, password, token, noAuthUser, tls }: Partial<PortLogins> & Pick<NatsOptions, "tls">): object {
  return { user, password, token, noAuthUser, tls: tls && pick(tls, "verify", "verifyAndMap", "pinnedCerts") };
}

function pick<Source>(source: Source, ...keys: (keyof Source)[]): object {
  return Object.fromEntries(keys.map((key) => [key, source[key]]));
}

function digestOf(value: unknown): string {
  return sha256(new TextEncoder().encode(canonical(value))).subarray(0, DIGEST_BYTES).join(".");
}

/** The order of keys and of list items makes no difference. */
function canonical(value: unknown): string {
  if (typeof value !== "object" || value === null) return JSON.stringify(String(value));
  if (Array.isArray(value) || value instanceof Set) return `[${[...value].map(canonical).sort()}]`;
  const entries = (value instanceof Map ? [...value] : Object.entries(value)).filter(([, each]) => each !== undefined);
  return `{${entries.map(([key, each]) => `${canonical(key)}:${canonical(each)}`).sort()}}`;
}
