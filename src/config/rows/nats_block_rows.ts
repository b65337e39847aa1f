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
    field: "nats.authTimeout",
    keys: ["timeout"],
    help: "Seconds for a client to identify itself",
    defaultText: "2, with TLS its timeout and 1",
  },
  { ...AUTHORIZATION, field: "nats.users", keys: ["users"], help: "Array of users, below", defaultText: "none" },
  {
    ...AUTHORIZATION,
    keys: ["default_permissions", "default_permission", "permissions"],
    help: "Permissions of users that have none of their own",
    defaultText: "everything",
  },
  { ...USERS, keys: ["user", "username"], help: "Name" },
  { ...USERS, keys: ["password", "pass"], help: "Password, plain or a bcrypt hash" },
  { ...USERS, keys: ["nkey"], help: "Public user key instead of name and password" },
  {
    ...USERS,
    keys: ["permissions", "permission", "authorization"],
    help: "What the user may do, below",
    defaultText: "default_permissions",
  },
  {
    ...USERS,
    keys: ["allowed_connection_types", "connection_types", "clients"],
    help: "Array of STANDARD, WEBSOCKET, LEAFNODE, LEAFNODE_WS, MQTT, MQTT_WS",
    defaultText: "all",
  },
  {
    ...PERMISSIONS,
    keys: ["publish", "pub", "import"],
    help: "Subject, array of subjects, or map with `allow` and `deny`",
    defaultText: "everything",
  },
  {
    ...PERMISSIONS,
    keys: ["subscribe", "sub", "export"],
    help: "The same for subscriptions; `subject queue` names queue groups",
    defaultText: "everything",
  },
  {
    ...PERMISSIONS,
    keys: ["allow_responses", "publish_allow_responses"],
    help: "True, or map with `max` (1) and `expires` (2m): may answer what was received",
    more: "Without a publish list nothing else may be published.",
    defaultText: "false",
  },
];

const accountRows: readonly OptionRow[] = [
  { ...ACCOUNTS, keys: ["nkey"], help: "Public key of the account" },
  { ...ACCOUNTS, keys: ["users"], help: "Array of users, as above" },
  { ...ACCOUNTS, keys: ["default_permissions"], help: "Permissions of users that have none of their own" },
  {
    ...ACCOUNTS,
    keys: ["exports"],
    help: "Array of maps with `stream` or `service`, a subject that others may import",
    more:
      "`accounts` names those who may, `account_token_position` the token that has to be their name. For services also " +
      "`response_type` (single, stream, chunked), `response_threshold` (2m), and `latency`: a subject for reports of how " +
      "long answers take, or a map with `subject` and `sampling` (per cent, or headers).",
  },
  {
    ...ACCOUNTS,
    keys: ["imports"],
    help: "Array of maps with `stream` or `service`, each a map with `account` and `subject`",
    more:
      "`to` is the subject here, with `$1` for the first wildcard; of streams `prefix` stands before it. With `share` a service is told more of who asks.",
  },
  { ...ACCOUNTS, keys: ["mappings", "maps"], help: "Map of subject to where its messages go, as above" },
  {
    ...ACCOUNTS,
    keys: ["limits"],
    help: "Map: max_connections, max_subscriptions, max_payload, max_leafnodes",
    defaultText: "unlimited",
  },
  {
    ...ACCOUNTS,
    keys: ["jetstream"],
    help: "JetStream is in the account that streaming is in, if that has it; a map, whose limits have no effect",
    defaultText: "disabled",
  },
];

const jetstreamRows: readonly OptionRow[] = [
  { ...JETSTREAM, keys: ["enabled", "enable"], help: "Whether it is on", defaultText: "true" },
  { ...JETSTREAM, keys: ["store_dir", "store", "storedir"], help: "As outside of the block" },
  {
    ...JETSTREAM,
    keys: ["max_file_store", "max_file"],
    help: "Maximum total size of all streams with `storage: file`",
    more: "`store_limits` apply to channels, not to streams.",
    defaultText: "unlimited",
  },
  {
    ...JETSTREAM,
    keys: ["max_memory_store", "max_mem_store", "max_mem"],
    help: "Maximum total size of all streams with `storage: memory`",
    defaultText: "unlimited",
  },
  { ...JETSTREAM, keys: ["limits"], help: "Without effect" },
  { ...JETSTREAM, keys: ["max_outstanding_catchup"], help: "Without effect" },
  { ...JETSTREAM, keys: ["extension_hint"], help: "Without effect" },
  { ...JETSTREAM, keys: ["unique_tag"], help: "Without effect" },
  { ...JETSTREAM, keys: ["sync_interval", "sync"], help: "Without effect: what was acknowledged is on the disk" },
  { ...JETSTREAM, keys: ["strict"], help: "Without effect: what is not known is refused" },
  { ...JETSTREAM, keys: ["max_buffered_size", "max_buffered_msgs"], help: "Without effect" },
  { ...JETSTREAM, keys: ["request_queue_limit", "info_queue_limit"], help: "Without effect" },
  { ...JETSTREAM, keys: ["meta_compact", "meta_compact_size", "meta_compact_sync"], help: "Without effect" },
  { ...JETSTREAM, field: "nats.jetstreamDomain", keys: ["domain"], help: "Clients may ask under this name as well" },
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
    help: "Refused: keys cannot be rotated in place",
  },
  { ...JETSTREAM, keys: ["tpm"], help: "Refused" },
];

const tlsRows: readonly OptionRow[] = [
  { ...TLS, keys: ["cert_file"], help: "Certificate", defaultText: "none" },
  { ...TLS, keys: ["key_file"], help: "Its private key", defaultText: "none" },
  { ...TLS, keys: ["ca_file"], help: "Authorities for the other side's certificate", defaultText: "the system's" },
  { ...TLS, keys: ["verify"], help: "Ask for a client certificate", defaultText: "false" },
  { ...TLS, keys: ["verify_and_map"], help: "The same, and take the user from it", defaultText: "false" },
  {
    ...TLS,
    keys: ["verify_cert_and_check_known_urls"],
    help: "Routes only: the certificate must name a known URL",
    defaultText: "false",
  },
  { ...TLS, keys: ["insecure"], help: "Do not verify the server that is dialled", defaultText: "false" },
  {
    ...TLS,
    keys: ["cipher_suites"],
    help: "Array of names, see `-help_tls`: those that TLS 1.2 may use",
    defaultText: "all",
  },
  {
    ...TLS,
    keys: ["curve_preferences"],
    help: "Array of names, see `-help_tls`; without effect, which is logged",
    defaultText: "all",
  },
  { ...TLS, keys: ["timeout"], help: "Seconds, or a duration, for the handshake", defaultText: "2" },
  { ...TLS, keys: ["connection_rate_limit"], help: "Handshakes a second", defaultText: "0, unlimited" },
  {
    ...TLS,
    keys: ["pinned_certs"],
    help: "Array of SHA-256 of the public keys that are accepted",
    defaultText: "none",
  },
  {
    ...TLS,
    keys: ["handshake_first", "first", "immediate"],
    help: "TLS before INFO: true, false, `auto` (50ms) or how long to wait for the client's first byte",
    defaultText: "false",
  },
];

const clusterRows: readonly OptionRow[] = [
  {
    ...CLUSTER,
    field: "nats.cluster.name",
    kind: "string",
    flags: ["cluster_name"],
    keys: ["name"],
    help: "Name of the NATS cluster",
    defaultText: "generated",
  },
  { ...CLUSTER, kind: "special", keys: ["listen"], help: "Route address: `host:port` or a port", defaultText: "off" },
  {
    ...CLUSTER,
    field: "nats.cluster.host",
    kind: "string",
    keys: ["host", "net"],
    help: "Address for routes",
    defaultText: "0.0.0.0",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.port",
    kind: "int",
    keys: ["port"],
    help: "Port for routes; -1 picks a free one",
    defaultText: "off",
  },
  {
    ...CLUSTER,
    field: "nats.routes",
    kind: "special",
    keys: ["routes"],
    help: "Array of URLs of other servers' route ports; a name that stands for several leads to each",
    defaultText: "none",
  },
  {
    ...CLUSTER,
    kind: "special",
    keys: ["authorization"],
    help: "Map: what routes must present, below",
    defaultText: "none",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.permissions",
    kind: "special",
    keys: ["permissions"],
    help: "Map with `import` and `export`: subjects that routes may exchange",
    defaultText: "everything",
  },
  { ...CLUSTER, kind: "special", keys: ["tls"], help: "Map: TLS between routes, as above", defaultText: "off" },
  {
    ...CLUSTER,
    field: "nats.cluster.advertise",
    kind: "string",
    flags: ["cluster_advertise"],
    keys: ["cluster_advertise", "advertise"],
    help: "Address told to other servers",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.noAdvertise",
    kind: "bool",
    flags: ["no_advertise"],
    keys: ["no_advertise"],
    help: "Do not tell clients of the other servers",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.connectRetries",
    kind: "int",
    flags: ["connect_retries"],
    keys: ["connect_retries"],
    help: "How often a route that was learnt is dialled again each second, 4 times at least",
  },
  {
    ...CLUSTER,
    field: "nats.cluster.unused",
    kind: "special",
    keys: ["compression"],
    help: "Without effect: routes are not compressed",
    defaultText: "off",
  },
  ...["pool_size", "accounts", "ping_interval", "ping_max", "write_deadline", "write_timeout", "connect_backoff"].map(
    (key): OptionRow => ({
      ...CLUSTER,
      kind: "special",
      keys: [key],
      help: "Without effect",
      defaultText: "none",
    }),
  ),
  { ...CLUSTER_AUTHORIZATION, field: "nats.cluster.user", keys: ["user", "username"], help: "User of routes" },
  { ...CLUSTER_AUTHORIZATION, field: "nats.cluster.password", keys: ["password", "pass"], help: "Password of routes" },
  {
    ...CLUSTER_AUTHORIZATION,
    field: "nats.cluster.authTimeout",
    keys: ["timeout"],
    help: "Seconds for a route to identify itself",
    defaultText: "2, with TLS its timeout and 1",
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
export const UNSUPPORTED_NATS_KEYS: readonly string[] = [
  "gateway",
  "mqtt",
  "ocsp",
  "ocsp_cache",
  "default_js_domain",
];
