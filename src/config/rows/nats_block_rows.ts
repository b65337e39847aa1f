/** Rows of the keys inside the blocks of the NATS server: authorization, accounts, tls, cluster. */
import type { OptionRow } from "./option_row.ts";

const AUTHORIZATION = { group: "nats.authorization", kind: "special" } as const;
const USERS = { group: "nats.authorization.users", kind: "special", defaultText: "none" } as const;
const PERMISSIONS = { group: "nats.permissions", kind: "special" } as const;
const ACCOUNTS = { group: "nats.accounts", kind: "special", defaultText: "none" } as const;
const JETSTREAM = { group: "nats.jetstream", kind: "special", defaultText: "none" } as const;
const TLS = { group: "nats.tls", kind: "special" } as const;
const CLUSTER = { group: "nats.cluster" } as const;
const CLUSTER_AUTHORIZATION = { group: "nats.cluster.authorization", kind: "special" } as const;

const authorizationRows: readonly OptionRow[] = [
  {
    ...AUTHORIZATION,
    keys: ["proxy_required"],
    help: "Every login must come through a trusted proxy",
    defaultText: "false",
  },
  {
    ...AUTHORIZATION,
    field: "nats.authTimeout",
    default: 0,
    keys: ["timeout"],
    help: "Seconds that a client has to authenticate",
    type: "number",
    defaultText: "2; with TLS, the TLS timeout plus 1",
  },
  {
    ...AUTHORIZATION,
    field: "nats.users",
    default: [],
    keys: ["users"],
    help: "Users; see below",
    type: "list",
    defaultText: "none",
  },
  {
    ...AUTHORIZATION,
    keys: ["default_permissions", "default_permission", "permissions"],
    help: "Permissions for users that have none of their own",
    type: "map",
    defaultText: "everything",
  },
  {
    ...AUTHORIZATION,
    keys: ["auth_callout", "auth_hook"],
    help: "A service that decides on logins: `issuer`, `auth_users`, `account`, `allowed_accounts`, `xkey`",
    type: "map",
    more: "See [auth callout](security.md#auth-callout).",
    defaultText: "none",
  },
  { ...USERS, keys: ["user", "username"], help: "User name" },
  { ...USERS, keys: ["password", "pass"], help: "Password, in plain text or as a bcrypt hash" },
  { ...USERS, keys: ["nkey"], help: "Public user nkey, instead of a name and password" },
  {
    ...USERS,
    keys: ["permissions", "permission", "authorization"],
    help: "The user's permissions; see below",
    type: "map",
    defaultText: "default_permissions",
  },
  {
    ...USERS,
    keys: ["allowed_connection_types", "connection_types", "clients"],
    help: "Any of STANDARD, WEBSOCKET, LEAFNODE, LEAFNODE_WS, MQTT, MQTT_WS",
    type: "list",
    defaultText: "all",
  },
  {
    ...USERS,
    keys: ["proxy_required"],
    help: "The user must log in through a trusted proxy",
    type: "bool",
    defaultText: "false",
  },
  {
    ...PERMISSIONS,
    keys: ["publish", "pub", "import"],
    help: "Subjects that the user may publish to, or a map with `allow` and `deny`",
    type: "string, list or map",
    defaultText: "everything",
  },
  {
    ...PERMISSIONS,
    keys: ["subscribe", "sub", "export"],
    help: "The same for subscriptions; `subject queue` names a queue group",
    type: "string, list or map",
    defaultText: "everything",
  },
  {
    ...PERMISSIONS,
    keys: ["allow_responses", "publish_allow_responses"],
    help: "Allow replies to received requests: true, or a map with `max` (1) and `expires` (2m)",
    type: "bool or map",
    more: "Without a publish allow list, all other publishing is denied.",
    defaultText: "false",
  },
];

const accountRows: readonly OptionRow[] = [
  { ...ACCOUNTS, keys: ["nkey"], help: "Public key of the account" },
  { ...ACCOUNTS, keys: ["users"], help: "Users, as in `authorization`", type: "list" },
  {
    ...ACCOUNTS,
    keys: ["default_permissions"],
    help: "Permissions for users that have none of their own",
    type: "map",
  },
  {
    ...ACCOUNTS,
    keys: ["exports"],
    help: "Subjects that other accounts may import: maps with `stream` or `service`",
    type: "list",
    more:
      "`accounts` restricts the importers; `account_token_position` is the token that must equal the importer's name. Services also take " +
      "`allow_trace`, which lets the importers' message traces continue in this account, " +
      "`response_type` (single, stream, chunked), `response_threshold` (2m) and `latency`: a subject for latency " +
      "reports, or a map with `subject` and `sampling` (a percentage, or `headers`).",
  },
  {
    ...ACCOUNTS,
    keys: ["imports"],
    help: "Imports: maps with `stream` or `service`, each a map with `account` and `subject`",
    type: "list",
    more:
      "`to` is the local subject, with `$1` for the first wildcard; streams also take `prefix`. `share` gives a service more information about the requester. " +
      "With `allow_trace` on a stream import, the exporter's message traces show this account's subscribers.",
  },
  {
    ...ACCOUNTS,
    keys: ["msg_trace", "trace_dest"],
    help: "Subject for the traces of messages with a sampled `traceparent` header, or a map with `dest` and `sampling`",
    type: "string or map",
    more:
      "`sampling` is the percentage of those messages that are traced (100). Their publishers must be allowed to publish to the subject.",
  },
  { ...ACCOUNTS, keys: ["mappings", "maps"], help: "Subject mappings, as at the top level", type: "map" },
  {
    ...ACCOUNTS,
    keys: ["limits"],
    help: "`max_connections`, `max_subscriptions`, `max_payload`, `max_leafnodes`",
    type: "map",
    defaultText: "unlimited",
  },
  {
    ...ACCOUNTS,
    keys: ["jetstream"],
    help: "Enable JetStream for this account. A map also sets [limits](accounts.md#limits)",
    type: "bool or map",
    defaultText: "disabled",
  },
];

const jetstreamRows: readonly OptionRow[] = [
  { ...JETSTREAM, keys: ["enabled", "enable"], help: "Enable JetStream", type: "bool", defaultText: "true" },
  { ...JETSTREAM, keys: ["store_dir", "store", "storedir"], help: "The same as the top-level `store_dir`" },
  {
    ...JETSTREAM,
    keys: ["max_file_store", "max_file"],
    help: "Maximum total size of all streams with `storage: file`",
    type: "size",
    more: "`store_limits` apply to channels, not to streams.",
    defaultText: "unlimited",
  },
  {
    ...JETSTREAM,
    keys: ["max_memory_store", "max_mem_store", "max_mem"],
    help: "Maximum total size of all streams with `storage: memory`",
    type: "size",
    defaultText: "unlimited",
  },
  {
    ...JETSTREAM,
    keys: ["streams"],
    type: "map",
    help: "Streams by name, with the fields of the JetStream API and a map `consumers` of durable consumers by name",
    more: "They are created or updated at start-up and on reload, and never deleted. A change that would remove " +
      'messages is refused. Durations are quoted strings, e.g. `"24h"`. See [JetStream](jetstream.md#declaring-streams).',
  },
  {
    ...JETSTREAM,
    keys: ["buckets"],
    type: "map",
    help: "Key-value buckets by name, applied like `streams`",
    more: "Fields: `history`, `ttl`, `max_value_size`, `limit_marker_ttl`, `republish`, and those of `object_stores`.",
  },
  {
    ...JETSTREAM,
    keys: ["object_stores"],
    type: "map",
    help: "Object stores by name, applied like `streams`",
    more:
      "Fields: `description`, `ttl`, `max_bytes`, `storage`, `num_replicas`, `compression`, `placement`, `metadata`.",
  },
  {
    ...JETSTREAM,
    keys: ["limits"],
    help: "Server-wide limits: `max_ack_pending`, `max_request_batch`, `duplicate_window`, `max_ha_assets`, `batch`, " +
      "`default_max_consumers`",
    more: "`max_ha_assets` counts streams and consumers with several replicas. Concurrent requests can exceed a count.",
    type: "any",
  },
  { ...JETSTREAM, keys: ["max_outstanding_catchup", "max_concurrent_io"], help: "No effect", type: "any" },
  { ...JETSTREAM, keys: ["extension_hint"], help: "No effect", type: "any" },
  { ...JETSTREAM, keys: ["unique_tag"], help: "No effect", type: "any" },
  {
    ...JETSTREAM,
    keys: ["sync_interval", "sync"],
    help: "No effect: messages are fsynced before they are acknowledged",
    type: "any",
  },
  {
    ...JETSTREAM,
    keys: ["strict"],
    help: "`false` makes the API ignore unknown fields, which it refuses by default",
    type: "any",
  },
  { ...JETSTREAM, keys: ["max_buffered_size", "max_buffered_msgs"], help: "No effect", type: "any" },
  { ...JETSTREAM, keys: ["request_queue_limit", "info_queue_limit"], help: "No effect", type: "any" },
  { ...JETSTREAM, keys: ["meta_compact", "meta_compact_size", "meta_compact_sync"], help: "No effect", type: "any" },
  {
    ...JETSTREAM,
    field: "nats.jetstreamDomain",
    default: "",
    keys: ["domain"],
    help: "JetStream domain; the API is also served under `$JS.<domain>.API`",
  },
  {
    ...JETSTREAM,
    keys: ["encryption_key", "key", "ek"],
    help: "Encrypts the whole store with this key, as the streaming `encryption_key` does",
  },
  {
    ...JETSTREAM,
    keys: ["cipher"],
    help: "`aes` or `chacha`; the streaming `encryption_cipher` takes precedence",
    defaultText: "aes",
  },
  {
    ...JETSTREAM,
    keys: ["prev_encryption_key", "prev_key", "prev_ek"],
    help:
      "The key before a [change](security.md#changing-the-key). It also opens a nats-server's directory for the import",
  },
  {
    ...JETSTREAM,
    keys: ["tpm"],
    help: "Refused with a `keys_file`, which nats-server supports only on Windows",
    type: "any",
  },
];

const tlsRows: readonly OptionRow[] = [
  { ...TLS, keys: ["cert_file"], help: "Certificate file", defaultText: "none" },
  { ...TLS, keys: ["key_file"], help: "Private key file", defaultText: "none" },
  {
    ...TLS,
    keys: ["certs", "certificates"],
    help: "Several pairs of `cert_file` and `key_file`, instead of those keys",
    type: "list",
    more: "A peer gets the first certificate that is valid for the host name that it asks for, or else the first. " +
      "Outgoing connections and the monitoring port use the first.",
    defaultText: "none",
  },
  {
    ...TLS,
    keys: ["min_version"],
    help: 'Oldest accepted version, except for HTTPS: `"1.2"` or `"1.3"`',
    defaultText: '"1.2"',
  },
  {
    ...TLS,
    keys: ["allow_insecure_cipher_suites"],
    help: "No effect: the runtime offers no insecure suite",
    defaultText: "false",
  },
  { ...TLS, keys: ["ocsp_peer"], help: "Must be false: OCSP is not supported", defaultText: "false" },
  { ...TLS, keys: ["ca_file"], help: "CA certificates that verify the peer", defaultText: "the system's root CAs" },
  { ...TLS, keys: ["verify"], help: "Require a client certificate", defaultText: "false" },
  { ...TLS, keys: ["verify_and_map"], help: "Require a client certificate and map it to a user", defaultText: "false" },
  {
    ...TLS,
    keys: ["verify_cert_and_check_known_urls"],
    help: "Routes only: the peer's certificate must name the host of a configured route",
    defaultText: "false",
  },
  { ...TLS, keys: ["insecure"], help: "Do not verify the certificate of the remote server", defaultText: "false" },
  {
    ...TLS,
    keys: ["cipher_suites"],
    help: "Cipher suites for TLS 1.2, except for HTTPS. A client that prefers another is closed; see `-help_tls`",
    type: "list",
    defaultText: "all",
  },
  {
    ...TLS,
    keys: ["curve_preferences"],
    help: "No effect: the runtime chooses the curves",
    type: "list",
    defaultText: "all",
  },
  { ...TLS, keys: ["timeout"], help: "Handshake timeout", type: "seconds or duration", defaultText: "2" },
  {
    ...TLS,
    keys: ["connection_rate_limit"],
    help: "Maximum number of handshakes per second",
    type: "int",
    defaultText: "0, unlimited",
  },
  {
    ...TLS,
    keys: ["pinned_certs"],
    help: "SHA-256 hashes of the accepted public keys",
    type: "list",
    defaultText: "none",
  },
  {
    ...TLS,
    keys: ["handshake_first", "first", "immediate"],
    help: "Handshake before INFO: true, false, `auto` (50ms), or the time to wait for the client's first byte",
    type: "bool or duration",
    defaultText: "false",
  },
];

const clusterRows: readonly OptionRow[] = [
  {
    ...CLUSTER,
    field: "nats.cluster.name",
    default: "",
    kind: "string",
    flags: ["cluster_name"],
    keys: ["name"],
    help: "Name of the NATS cluster",
    section: "NATS Clustering Options",
    defaultText: "generated",
  },
  {
    ...CLUSTER,
    kind: "special",
    keys: ["listen"],
    help: "Listen address for routes: `host:port` or a port",
    defaultText: "off",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.host",
    default: "",
    kind: "string",
    keys: ["host", "net"],
    help: "Address for routes",
    defaultText: "0.0.0.0",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.port",
    default: 0,
    kind: "int",
    keys: ["port"],
    help: "Port for routes; -1 picks a free one",
    defaultText: "off",
  },
  {
    ...CLUSTER,
    field: "nats.routes",
    default: null,
    reload: { appliedAs: "cluster routes" },
    kind: "special",
    keys: ["routes"],
    help: "URLs of other servers' route ports; every address that a host name resolves to is dialed",
    type: "list",
    defaultText: "none",
  },
  {
    ...CLUSTER,
    kind: "special",
    keys: ["authorization"],
    help: "Credentials required of routes; see below",
    type: "map",
    defaultText: "none",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.permissions",
    default: null,
    kind: "special",
    keys: ["permissions"],
    help: "Subjects that routes may `import` and `export`",
    type: "map",
    defaultText: "everything",
  },
  {
    ...CLUSTER,
    kind: "special",
    keys: ["tls"],
    help: "TLS for routes, with the keys of `tls`",
    type: "map",
    defaultText: "off",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.advertise",
    default: "",
    kind: "string",
    flags: ["cluster_advertise"],
    keys: ["cluster_advertise", "advertise"],
    help: "Route address to advertise to other servers",
    section: "NATS Clustering Options",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.noAdvertise",
    default: false,
    kind: "bool",
    flags: ["no_advertise"],
    keys: ["no_advertise"],
    help: "Do not advertise other servers' URLs to clients",
    section: "NATS Clustering Options",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.connectRetries",
    default: 0,
    kind: "int",
    flags: ["connect_retries"],
    keys: ["connect_retries"],
    help: "Number of reconnect attempts for a discovered route, one per second; at least 4",
    section: "NATS Clustering Options",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.unused",
    default: [],
    kind: "special",
    keys: ["compression"],
    help: "No effect: routes are not compressed",
    type: "any",
    defaultText: "off",
  },
  ...["pool_size", "accounts", "ping_interval", "ping_max", "write_deadline", "write_timeout", "connect_backoff"].map(
    (key): OptionRow => ({
      ...CLUSTER,
      kind: "special",
      keys: [key],
      help: "No effect",
      type: "any",
      defaultText: "none",
    }),
  ),
  {
    ...CLUSTER_AUTHORIZATION,
    field: "nats.cluster.user",
    default: "",
    keys: ["user", "username"],
    help: "User name for routes",
  },
  {
    ...CLUSTER_AUTHORIZATION,
    field: "nats.cluster.password",
    default: "",
    keys: ["password", "pass"],
    help: "Password for routes",
  },
  {
    ...CLUSTER_AUTHORIZATION,
    field: "nats.cluster.authTimeout",
    default: 0,
    keys: ["timeout"],
    help: "Seconds that a route has to authenticate",
    type: "number",
    defaultText: "2; with TLS, the TLS timeout plus 1",
  },
];

export const natsBlockRows: readonly OptionRow[] = [
  ...authorizationRows,
  ...accountRows,
  ...jetstreamRows,
  ...tlsRows,
  ...clusterRows,
];

/** Top-level keys of NATS features that this server does not have: refused by name instead of being ignored. */
export const NATS_KEY_REMEDIES: ReadonlyMap<string, string> = new Map([
  ["gateway", "connect the clusters as leaf nodes"],
  ["ocsp", "remove it, or end TLS at a proxy that staples OCSP responses"],
  ["ocsp_cache", "remove it"],
]);

export const UNSUPPORTED_NATS_KEYS: readonly string[] = [...NATS_KEY_REMEDIES.keys()];
