/** The options of the NATS server's leaf connections. */
import type { OptionRow } from "./option_row.ts";

const LEAF_NODES = { group: "nats.leafnodes", kind: "special" } as const;
const AUTHORIZATION = { group: "nats.leafnodes.authorization", kind: "special", defaultText: "none" } as const;
const REMOTES = { group: "nats.leafnodes.remotes", kind: "special" } as const;

const portRows: readonly OptionRow[] = [
  { ...LEAF_NODES, keys: ["listen"], help: "Address for leaf nodes: `host:port` or a port", defaultText: "off" },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.host",
    default: "",
    keys: ["host", "net"],
    help: "Host to listen on",
    defaultText: "0.0.0.0",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.port",
    default: 0,
    keys: ["port"],
    help: "Port to listen on, usually 7422; -1 picks a free one",
    defaultText: "off",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.advertise",
    default: "",
    keys: ["advertise", "leafnode_advertise"],
    help: "`host[:port]` to advertise to leaf nodes",
    defaultText: "none",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.noAdvertise",
    default: false,
    keys: ["no_advertise"],
    help: "Do not advertise this port to the leaf nodes of the cluster's other servers",
    defaultText: "false",
  },
  { ...LEAF_NODES, keys: ["tls"], type: "map", help: "TLS settings for leaf nodes, as above", defaultText: "off" },
  {
    ...LEAF_NODES,
    keys: ["authorization"],
    type: "map",
    help: "Credentials for leaf nodes; see below",
    defaultText: "the credentials that clients need",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.minVersion",
    default: "",
    keys: ["min_version", "minimum_version"],
    help: "Minimum version of leaf nodes, e.g. `2.9.0`",
    defaultText: "any",
  },
  {
    ...LEAF_NODES,
    keys: ["remotes"],
    type: "list",
    help: "Hubs that this server connects to as a leaf node; see below",
    defaultText: "none",
  },
  {
    ...LEAF_NODES,
    keys: ["dial_timeout", "ping_interval", "ping_max"],
    help: "No effect; the top-level ping settings apply",
    type: "any",
    defaultText: "none",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.reconnect",
    default: 0,
    keys: ["reconnect", "reconnect_delay", "reconnect_interval"],
    help: "Seconds, or a duration, before a lost hub is dialed again, with backoff up to eight times as long",
    defaultText: "1",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.unused",
    default: [],
    keys: ["compression"],
    type: "string or map",
    help:
      "S2 compression: `off`, `accept` (if the other side asks), `s2_fast` (always; `s2_better` and `s2_best` are " +
      "the same), or `s2_auto` (above a round-trip time of 10 ms); or a map with `mode` and `rtt_thresholds`",
    defaultText: "s2_auto",
  },
  {
    ...LEAF_NODES,
    keys: ["isolate_leafnode_interest", "isolate"],
    help: "Do not tell a leaf node of the subscriptions of other leaf nodes",
    more: "This saves traffic but does not restrict access: a message that the hub gets reaches all subscribers.",
    defaultText: "false",
  },
  { ...LEAF_NODES, keys: ["write_deadline"], help: "No effect", type: "any", defaultText: "none" },
  { ...LEAF_NODES, keys: ["write_timeout"], help: "No effect", type: "any", defaultText: "none" },
  {
    ...AUTHORIZATION,
    keys: ["proxy_required"],
    help: "Every leaf node must log in through a trusted proxy; also a key of each user",
    defaultText: "false",
  },
];

const authorizationRows: readonly OptionRow[] = [
  { ...AUTHORIZATION, field: "nats.leafNodes.user", default: "", keys: ["user", "username"], help: "User name" },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.password",
    default: "",
    keys: ["password", "pass"],
    help: "Password, plain or a bcrypt hash",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.nkey",
    default: "",
    keys: ["nkey"],
    help: "Public user key instead of user and password",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.account",
    default: "",
    keys: ["account"],
    help: "Account that leaf nodes join",
    defaultText: "the global one",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.users",
    default: [],
    keys: ["users"],
    type: "list",
    help: "Several users, each with `user`, `password` and `account`",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.authTimeout",
    default: 0,
    keys: ["timeout"],
    help: "Authentication timeout, in seconds",
    defaultText: "2, with TLS its timeout and 1",
  },
];

const remoteRows: readonly OptionRow[] = [
  {
    ...REMOTES,
    field: "nats.leafNodes.remotes",
    default: [],
    keys: ["urls", "url"],
    help: "`nats-leaf://[user:password@]host[:port]` of the hub, or an array of its servers, of which one is used. " +
      "`tls://` encrypts; `ws://` and `wss://` use the hub's WebSocket port, by default 80 and 443",
    type: "string or list",
    defaultText: "required",
  },
  { ...REMOTES, keys: ["no_randomize", "dont_randomize"], help: "Try the URLs in order", defaultText: "false" },
  {
    ...REMOTES,
    keys: ["account", "local"],
    help: "Local account to connect; with an `operator`, its public key is required",
    defaultText: "the global one",
  },
  {
    ...REMOTES,
    keys: ["credentials", "creds"],
    help: "Credentials file: a user JWT and its seed",
    defaultText: "none",
  },
  { ...REMOTES, keys: ["nkey", "seed"], help: "Seed of a user nkey", defaultText: "none" },
  {
    ...REMOTES,
    keys: ["tls"],
    type: "map",
    help: "TLS settings for the connection to the hub, as above",
    defaultText: "TLS if the hub requires it",
  },
  {
    ...REMOTES,
    keys: ["deny_imports", "deny_import"],
    type: "string or list",
    help: "Subjects that are not accepted from the hub",
    defaultText: "none",
  },
  {
    ...REMOTES,
    keys: ["deny_exports", "deny_export"],
    type: "string or list",
    help: "Subjects that are not sent to the hub",
    defaultText: "none",
  },
  { ...REMOTES, keys: ["hub"], help: "Act as the hub, although this server dials", defaultText: "false" },
  { ...REMOTES, keys: ["disabled"], help: "Do not connect to this hub", defaultText: "false" },
  {
    ...REMOTES,
    keys: ["compression"],
    type: "string or map",
    help: "S2 compression, as above",
    defaultText: "s2_auto",
  },
  {
    ...REMOTES,
    keys: ["proxy"],
    type: "map",
    help: "HTTP proxy to tunnel through: `url` (`http://host:port`), `username`, `password` and `timeout`",
    defaultText: "none",
  },
  {
    ...REMOTES,
    keys: ["ws_compression", "ws_compress", "websocket_compression", "websocket_compress"],
    help: "Offer compression on `ws://` and `wss://`, which do not use S2",
    defaultText: "true, unless `compression` is `off` or `accept`",
  },
  { ...REMOTES, keys: ["dial_timeout"], help: "No effect", type: "any", defaultText: "none" },
  {
    ...REMOTES,
    keys: ["ws_no_masking", "websocket_no_masking"],
    help: "No effect: WebSocket frames are always masked",
    defaultText: "false",
  },
  {
    ...REMOTES,
    keys: ["isolate_leafnode_interest", "isolate"],
    help: "Do not tell this hub of the subscriptions beyond this server's other leaf connections",
    defaultText: "false",
  },
  {
    ...REMOTES,
    keys: ["request_isolation"],
    help: "Ask the hub not to tell of the subscriptions of its other leaf nodes",
    defaultText: "false",
  },
  { ...REMOTES, keys: ["ignore_discovered_servers"], help: "Dial only the configured URLs", defaultText: "false" },
  {
    ...REMOTES,
    keys: ["first_info_timeout"],
    help: "How long the hub may take to send its INFO, in addition to 10 s for TLS",
    defaultText: "5s",
  },
  {
    ...REMOTES,
    keys: ["jetstream_cluster_migrate", "js_cluster_migrate"],
    help: "No effect: streams stay where they are",
    defaultText: "false",
  },
];

export const leafNodeRows: readonly OptionRow[] = [
  {
    group: "nats",
    kind: "special",
    keys: ["leafnodes", "leaf"],
    type: "map",
    help: "Connections with hubs and leaf nodes; see below",
    defaultText: "off",
  },
  ...portRows,
  ...authorizationRows,
  ...remoteRows,
];
