/**
 * INFO and CONNECT on routes. Newer servers use connection pools, per-account routes and compression unless INFO lacks
 * `route_pool_size` and `compression`, so this server's INFO must never have them.
 */
import { type Fields, readFields } from "../../../protocol/json/unchecked_fields.ts";
import { TRACING_PROTOCOL } from "../messages/trace_headers.ts";

/** A server's INFO on a route, about itself or as gossip about another. */
export interface PeerInfo {
  readonly serverId: string;
  readonly serverName: string;
  readonly host: string;
  readonly port: number;
  /** Whether it accepts headers. */
  readonly headers: boolean;
  /** Whether it traces the messages that it receives. */
  readonly traces: boolean;
  readonly takesProvenance: boolean;
  readonly authRequired: boolean;
  /** `undefined` if INFO has none. */
  readonly cluster: string | undefined;
  readonly clusterDynamic: boolean;
  /** Where its clients connect, `host:port`. */
  readonly connectUrls: readonly string[];
  /** Where its WebSocket clients connect. */
  readonly webSocketUrls: readonly string[];
  /** Where its routes connect, as a URL; empty unless it was advertised. */
  readonly ip: string;
  readonly lameDuck: boolean;
  /** Whether this is a newer server's per-account route, which is not supported here. */
  readonly dedicated: boolean;
  /** Whether it is a server of this project, which resolves duplicate routes by the same rule. */
  readonly sameKind: boolean;
  /** Where leaf nodes connect to it, `host:port`. */
  readonly leafUrls: readonly string[];
  /** Whether it accepts the origin leaf cluster with messages and interest. */
  readonly knowsLeafClusters: boolean;
  /** Whether it also names that cluster when it removes interest. */
  readonly namesLeafClusters: boolean;
  /** Whether a route to it can resume on another connection. */
  readonly resumable: boolean;
  /** Whether the INFO comes from a client port, which means that the wrong port was dialed. */
  readonly forClients: boolean;
  /** The fields that may be gossiped. */
  readonly known: Readonly<Record<string, unknown>>;
}

/** The CONNECT of a dialing server. */
export interface PeerConnect {
  readonly user: string;
  readonly password: string;
  readonly name: string;
  readonly cluster: string;
  readonly clusterDynamic: boolean;
  readonly verbose: boolean;
  /** Only clients send this, so it reveals a connection to the wrong port. */
  readonly lang: string;
  readonly gateway: string;
  /** Set to resume an existing route: the number of its bytes that the dialing server has received. */
  readonly received: number | undefined;
}

/** This server's description for its routes. */
export interface OwnInfo {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly host: string;
  readonly port: number;
  /** The `host:port` that other servers should dial. */
  readonly advertise: string | undefined;
  readonly headers: boolean;
  readonly maxPayload: number;
  readonly authRequired: boolean;
  readonly tls: boolean;
  /** `undefined` if there is no name that others should adopt. */
  readonly cluster: string | undefined;
  readonly connectUrls: readonly string[];
  readonly webSocketUrls: readonly string[];
  readonly leafUrls: readonly string[];
  readonly lameDuck: boolean;
}

/** This server's value for `go`, where others name their compiler. */
const RUNTIME = "deno";

/** The INFO fields that are gossiped. Those of newer protocols are not. */
const FORWARDED = [
  "server_id",
  "server_name",
  "version",
  "proto",
  "go",
  "host",
  "port",
  "headers",
  "auth_required",
  "tls_required",
  "tls_verify",
  "max_payload",
  "connect_urls",
  "ws_connect_urls",
  "lnoc",
];

/** The verb that confirms the received bytes of a route. */
export const RECEIVED = "RACK";
/** Its argument if the route that the peer wants to resume is unknown. */
export const UNKNOWN_ROUTE = -1;

const encoder = new TextEncoder();

/** The INFO line of this server. The protocol has a `nonce` in the first one of a connection, which no peer signs. */
export function ownInfoLine(own: OwnInfo, nonce?: string): Uint8Array {
  const info = {
    server_id: own.serverId,
    server_name: own.serverName,
    version: own.version,
    proto: TRACING_PROTOCOL,
    go: RUNTIME,
    host: own.host,
    port: own.port,
    headers: own.headers,
    ...(own.authRequired ? { auth_required: true } : {}),
    ...(own.tls ? { tls_required: true, tls_verify: true } : {}),
    max_payload: own.maxPayload,
    ...(own.advertise === undefined ? {} : { ip: `nats-route://${own.advertise}/` }),
    ...(nonce === undefined ? {} : { nonce }),
    ...(own.cluster === undefined ? {} : { cluster: own.cluster }),
    ...(own.connectUrls.length === 0 ? {} : { connect_urls: own.connectUrls }),
    ...(own.webSocketUrls.length === 0 ? {} : { ws_connect_urls: own.webSocketUrls }),
    ...(own.leafUrls.length === 0 ? {} : { leafnode_urls: own.leafUrls }),
    ...(own.lameDuck ? { ldm: true } : {}),
    lnoc: true,
    lnocu: true,
    resumable: true,
    provenance: true,
  };
  return encoder.encode(`INFO ${JSON.stringify(info)} \r\n`);
}

/**
 * Returns the gossip line about a peer, which is at `address` unless it advertises another. The peer's cluster name is
 * replaced by `cluster`, because others would adopt it.
 */
export function gossipLine(peer: PeerInfo, address: string, cluster: string | undefined): Uint8Array {
  const named = cluster === undefined ? {} : { cluster };
  const info = { ...peer.known, ...named, ip: peer.ip || `nats-route://${address}/` };
  return encoder.encode(`INFO ${JSON.stringify(info)}\r\n`);
}

/** The CONNECT line of a dialing server, which calls itself `cluster` unless it has a configured name. */
export function connectLine(
  own: OwnInfo,
  cluster: string,
  { user, password }: { readonly user: string | undefined; readonly password: string | undefined },
  received?: number,
): Uint8Array {
  const connect = {
    echo: true,
    verbose: false,
    pedantic: false,
    ...(user === undefined ? {} : { user, pass: password ?? "" }),
    tls_required: own.tls,
    headers: own.headers,
    name: own.serverId,
    cluster,
    ...(own.cluster === undefined ? { cluster_dynamic: true } : {}),
    ...(received === undefined ? {} : { received }),
  };
  return encoder.encode(`CONNECT ${JSON.stringify(connect)}\r\n`);
}

export function receivedLine(count: number): Uint8Array {
  return encoder.encode(`${RECEIVED} ${count}\r\n`);
}

/** Parses INFO. Returns `undefined` if it is not a JSON object. */
export function readPeerInfo(json: Uint8Array): PeerInfo | undefined {
  const fields = readFields(json);
  if (fields === undefined) return undefined;
  return {
    serverId: fields.text("server_id"),
    serverName: fields.text("server_name"),
    host: fields.text("host"),
    port: Number.isInteger(fields.value("port")) && fields.number("port") < 65_536
      ? Math.max(fields.number("port"), 0)
      : 0,
    headers: fields.isSet("headers"),
    traces: fields.number("proto") >= TRACING_PROTOCOL,
    takesProvenance: fields.isSet("provenance"),
    authRequired: fields.isSet("auth_required"),
    cluster: typeof fields.value("cluster") === "string" ? fields.text("cluster") : undefined,
    clusterDynamic: fields.isSet("cluster_dynamic"),
    connectUrls: fields.textList("connect_urls"),
    webSocketUrls: fields.textList("ws_connect_urls"),
    ip: fields.text("ip"),
    lameDuck: fields.isSet("ldm"),
    dedicated: fields.text("route_account") !== "",
    sameKind: fields.value("go") === RUNTIME,
    leafUrls: fields.textList("leafnode_urls"),
    knowsLeafClusters: fields.isSet("lnoc"),
    namesLeafClusters: fields.isSet("lnocu"),
    resumable: fields.isSet("resumable"),
    forClients: fields.value("client_id") !== undefined,
    known: knownOf(fields),
  };
}

/** Parses CONNECT. Returns `undefined` if it is not a JSON object. */
export function readPeerConnect(json: Uint8Array): PeerConnect | undefined {
  const fields = readFields(json);
  if (fields === undefined) return undefined;
  return {
    user: fields.text("user"),
    password: fields.text("pass"),
    name: fields.text("name"),
    cluster: fields.text("cluster"),
    clusterDynamic: fields.isSet("cluster_dynamic"),
    verbose: fields.isSet("verbose"),
    lang: fields.text("lang"),
    gateway: fields.text("gateway"),
    received: typeof fields.value("received") === "number" ? fields.number("received") : undefined,
  };
}

/** Returns the fields that may be gossiped: known keys with values of the right type. */
function knownOf(fields: Fields): Record<string, unknown> {
  const isKnown = (value: unknown) => {
    const isList = Array.isArray(value) && value.every((part) => typeof part === "string");
    return isList || ["string", "number", "boolean"].includes(typeof value);
  };
  const keys = FORWARDED.filter((key) => isKnown(fields.value(key)));
  return Object.fromEntries(keys.map((key) => [key, fields.value(key)]));
}
