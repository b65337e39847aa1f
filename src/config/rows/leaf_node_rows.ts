/** Rows of the NATS server's connections with hubs and leaf nodes. */
import type { OptionRow } from "./option_row.ts";

const LEAF_NODES = { group: "nats.leafnodes", kind: "special" } as const;
const AUTHORIZATION = { group: "nats.leafnodes.authorization", kind: "special", defaultText: "none" } as const;
const REMOTES = { group: "nats.leafnodes.remotes", kind: "special" } as const;

const portRows: readonly OptionRow[] = [
  { ...LEAF_NODES, keys: ["listen"], help: "Address for leaf nodes: `host:port` or a port", defaultText: "off" },
  { ...LEAF_NODES, field: "nats.leafNodes.host", keys: ["host", "net"], help: "Its address", defaultText: "0.0.0.0" },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.port",
    keys: ["port"],
    help: "Its port, usually 7422; -1 picks a free one",
    defaultText: "off",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.advertise",
    keys: ["advertise", "leafnode_advertise"],
    help: "`host[:port]` that leaf nodes are told instead",
    defaultText: "none",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.noAdvertise",
    keys: ["no_advertise"],
    help: "Leaf nodes of the cluster's other servers are not told of this one",
    defaultText: "false",
  },
  { ...LEAF_NODES, keys: ["tls"], help: "Map: TLS for leaf nodes, as above", defaultText: "off" },
  {
    ...LEAF_NODES,
    keys: ["authorization"],
    help: "Map, below: what leaf nodes must present",
    defaultText: "the credentials that clients need",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.minVersion",
    keys: ["min_version", "minimum_version"],
    help: "The oldest release of leaf nodes, e.g. `2.9.0`",
    defaultText: "any",
  },
  {
    ...LEAF_NODES,
    keys: ["remotes"],
    help: "Array of hubs that this server is a leaf node of, below",
    defaultText: "none",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.reconnect",
    keys: ["reconnect", "reconnect_delay", "reconnect_interval"],
    help: "Seconds before a lost hub is dialled again; up to eight times as long after failures",
    defaultText: "1",
  },
  {
    ...LEAF_NODES,
    field: "nats.leafNodes.unused",
    keys: ["compression"],
    help:
      "S2 compression: `off`, `accept` (if the other side asks), `s2_fast` (always; `s2_better` and `s2_best` are " +
      "the same), or `s2_auto` (above a round-trip time of 10 ms); or a map with `mode` and `rtt_thresholds`",
    defaultText: "s2_auto",
  },
];

const authorizationRows: readonly OptionRow[] = [
  { ...AUTHORIZATION, field: "nats.leafNodes.user", keys: ["user", "username"], help: "Name" },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.password",
    keys: ["password", "pass"],
    help: "Password, plain or a bcrypt hash",
  },
  { ...AUTHORIZATION, field: "nats.leafNodes.nkey", keys: ["nkey"], help: "Public user key instead of both" },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.account",
    keys: ["account"],
    help: "The account that leaf nodes get into",
    defaultText: "the global one",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.users",
    keys: ["users"],
    help: "Array of several, each with `user`, `password` and `account`",
  },
  {
    ...AUTHORIZATION,
    field: "nats.leafNodes.authTimeout",
    keys: ["timeout"],
    help: "Seconds for a leaf node to identify itself",
    defaultText: "2, with TLS its timeout and 1",
  },
];

const remoteRows: readonly OptionRow[] = [
  {
    ...REMOTES,
    field: "nats.leafNodes.remotes",
    keys: ["urls", "url"],
    help: "`nats-leaf://[user:password@]host[:port]` of the hub, or an array of its servers, of which one is used. " +
      "`tls://` encrypts; `ws://` and `wss://` use the hub's WebSocket port, by default 80 and 443",
    defaultText: "needed",
  },
  { ...REMOTES, keys: ["no_randomize", "dont_randomize"], help: "Keep to the order of the URLs", defaultText: "false" },
  {
    ...REMOTES,
    keys: ["account", "local"],
    help: "The account here that is connected with the one there; with an `operator` its public key, which is needed",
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
    help: "Map: TLS towards the hub, as above",
    defaultText: "where the hub asks for it",
  },
  {
    ...REMOTES,
    keys: ["deny_imports", "deny_import"],
    help: "Subjects whose messages are not taken from there",
    defaultText: "none",
  },
  {
    ...REMOTES,
    keys: ["deny_exports", "deny_export"],
    help: "Subjects whose messages are not sent there",
    defaultText: "none",
  },
  { ...REMOTES, keys: ["hub"], help: "This server is the hub, although it dials", defaultText: "false" },
  { ...REMOTES, keys: ["disabled"], help: "Leave this hub alone", defaultText: "false" },
  { ...REMOTES, keys: ["compression"], help: "S2 compression, as above", defaultText: "s2_auto" },
  {
    ...REMOTES,
    keys: ["proxy"],
    help: "Map with `url` (`http://host:port`), `username`, `password` and `timeout`: tunnel through this HTTP proxy",
    defaultText: "none",
  },
  {
    ...REMOTES,
    keys: ["ws_compression", "ws_compress", "websocket_compression", "websocket_compress"],
    help: "Offer compression on `ws://` and `wss://`, which do not use S2",
    defaultText: "true, unless `compression` is `off` or `accept`",
  },
  {
    ...REMOTES,
    keys: ["ws_no_masking", "websocket_no_masking"],
    help: "Without effect: WebSocket frames are always masked",
    defaultText: "false",
  },
  {
    ...REMOTES,
    keys: ["first_info_timeout"],
    help: "How long the hub may take to send its INFO, in addition to 10 s for TLS",
    defaultText: "5s",
  },
  {
    ...REMOTES,
    keys: ["jetstream_cluster_migrate", "js_cluster_migrate"],
    help: "Without effect: streams stay where they are",
    defaultText: "false",
  },
];

export const leafNodeRows: readonly OptionRow[] = [
  {
    group: "nats",
    kind: "special",
    keys: ["leafnodes", "leaf"],
    help: "Map: connections with hubs and leaf nodes, below",
    defaultText: "off",
  },
  ...portRows,
  ...authorizationRows,
  ...remoteRows,
];
