/**
 * INFO and CONNECT between a hub and its leaves. The hub sends INFO first; the leaf replies with CONNECT, and learns from a second
 * INFO what it may do. `compression.ts` describes the INFO that may come in between.
 */
import { Fields, readFields } from "../../../protocol/json/unchecked_fields.ts";
import type { PermissionRules, SubjectRules } from "../embedded_nats_options.ts";
import { TRACING_PROTOCOL } from "../messages/trace_headers.ts";

/** A hub's INFO. */
export interface HubInfo {
  /** The server's name, or its id if it has none. */
  readonly serverName: string;
  readonly headers: boolean;
  /** Whether it traces the messages that it receives. */
  readonly traces: boolean;
  readonly takesProvenance: boolean;
  readonly tlsRequired: boolean;
  /** Its compression mode; empty if it names none. */
  readonly compression: string;
  readonly nonce: string;
  /** Bytes; `Infinity` if INFO has no limit. */
  readonly maxPayload: number;
  /** `host:port` of the leaf ports of its cluster. */
  readonly leafUrls: readonly string[];
  /** Whether the INFO comes from a leaf port. */
  readonly forLeaves: boolean;
  /** Whether this INFO confirms the login and carries the permissions. */
  readonly isWelcome: boolean;
  /** Whether such an INFO will follow CONNECT. */
  readonly willWelcome: boolean;
  /** The permissions of this leaf node at the hub. */
  readonly publish: SubjectRules;
  readonly subscribe: SubjectRules;
}

/** A leaf node's CONNECT. */
export interface LeafConnect {
  readonly user: string;
  readonly password: string;
  readonly token: string;
  readonly nkey: string;
  readonly signature: string;
  readonly proxySignature: string;
  readonly jwt: string;
  readonly serverName: string;
  readonly domain: string;
  readonly version: string;
  readonly headers: boolean;
  /** Whether it traces the messages that it receives. */
  readonly traces: boolean;
  readonly takesProvenance: boolean;
  /** Whether it acts as the hub. */
  readonly isHub: boolean;
  readonly wantsIsolation: boolean;
  /** Its cluster; empty if it has none. */
  readonly cluster: string;
  /** The account that it has bound at its own end; empty if it does not say. */
  readonly remoteAccount: string;
  /** Subjects that must not be sent to it. */
  readonly denied: readonly string[];
  /** Only clients send this, so it reveals a connection to the wrong port. */
  readonly lang: string;
  readonly gateway: string;
}

/** This server's description for hubs and leaf nodes. */
export interface OwnLeafInfo {
  readonly serverId: string;
  readonly serverName: string;
  readonly version: string;
  readonly headers: boolean;
  readonly cluster: string | undefined;
  /** The JetStream domain; empty if there is none. */
  readonly domain: string;
  readonly jetstream: boolean;
}

/** The leaf port's part of INFO. */
export interface LeafPortInfo {
  readonly host: string;
  readonly port: number;
  readonly leafUrls: readonly string[];
  readonly maxPayload: number;
  readonly tls: boolean;
  readonly verifiesTls: boolean;
  readonly compression: string | undefined;
}

/** What an authenticated leaf node is told. */
export interface Welcome {
  readonly account: string;
  readonly isSystemAccount: boolean;
  readonly rules: PermissionRules | undefined;
}

const encoder = new TextEncoder();

/** The hub's INFO for the leaf connection `id`. */
export function hubInfoLine(
  own: OwnLeafInfo,
  port: LeafPortInfo,
  { id, nonce }: { readonly id: number; readonly nonce: string },
  welcome?: Welcome,
): Uint8Array {
  const info = {
    server_id: own.serverId,
    server_name: own.serverName,
    version: own.version,
    proto: TRACING_PROTOCOL,
    go: "deno",
    host: port.host,
    port: port.port,
    headers: own.headers,
    auth_required: true,
    ...(port.tls ? { tls_required: true, ...(port.verifiesTls ? { tls_verify: true } : {}) } : {}),
    max_payload: port.maxPayload,
    ...(own.jetstream ? { jetstream: true } : {}),
    client_id: id,
    nonce,
    ...(own.cluster === undefined ? {} : { cluster: own.cluster }),
    ...(own.domain === "" ? {} : { domain: own.domain }),
    compression: port.compression,
    leafnode_urls: port.leafUrls,
    info_on_connect: true,
    provenance: true,
    ...(welcome === undefined ? {} : {
      connect_info: true,
      remote_account: welcome.account,
      ...(welcome.isSystemAccount ? { acc_is_sys: true } : {}),
      ...(welcome.rules?.subscribe === undefined ? {} : { import: announced(welcome.rules.subscribe) }),
      ...(welcome.rules?.publish === undefined ? {} : { export: announced(welcome.rules.publish) }),
    }),
  };
  return encoder.encode(`INFO ${JSON.stringify(info)}\r\n`);
}

/** Parses INFO. Returns `undefined` if it is not a JSON object. */
export function readHubInfo(json: Uint8Array): HubInfo | undefined {
  const fields = readFields(json);
  if (fields === undefined) return undefined;
  const maxPayload = fields.number("max_payload");
  return {
    serverName: fields.text("server_name") || fields.text("server_id"),
    headers: fields.isSet("headers"),
    traces: fields.number("proto") >= TRACING_PROTOCOL,
    takesProvenance: fields.isSet("provenance"),
    tlsRequired: fields.isSet("tls_required"),
    compression: fields.text("compression"),
    nonce: fields.text("nonce"),
    maxPayload: maxPayload > 0 ? maxPayload : Infinity,
    leafUrls: fields.textList("leafnode_urls"),
    forLeaves: typeof fields.value("client_id") === "number" && Array.isArray(fields.value("leafnode_urls")),
    isWelcome: fields.isSet("connect_info"),
    willWelcome: fields.isSet("info_on_connect"),
    publish: rulesIn(fields.value("export")),
    subscribe: rulesIn(fields.value("import")),
  };
}

/** The INFO with which the dialing side asks for compression. */
export function compressionInfoLine({ serverId, serverName, version }: OwnLeafInfo, mode: string): Uint8Array {
  const info = { server_id: serverId, server_name: serverName, version, compression: mode };
  return encoder.encode(`INFO ${JSON.stringify(info)}\r\n`);
}

/** The options and credentials in CONNECT. */
export interface LeafRequest {
  readonly isHub: boolean;
  readonly wantsIsolation: boolean;
  readonly denied: readonly string[];
  readonly credentials: Readonly<Record<string, unknown>>;
  /** The local account. */
  readonly account: string;
}

/** The leaf's CONNECT. */
export function leafConnectLine(own: OwnLeafInfo, request: LeafRequest): Uint8Array {
  const { isHub, wantsIsolation, denied, credentials, account } = request;
  const connect = {
    version: own.version,
    ...credentials,
    tls_required: false,
    server_id: own.serverId,
    ...(own.domain === "" ? {} : { domain: own.domain }),
    name: own.serverName,
    ...(isHub ? { is_hub: true } : {}),
    ...(wantsIsolation ? { isolate: true } : {}),
    ...(own.cluster === undefined ? {} : { cluster: own.cluster }),
    headers: own.headers,
    protocol: TRACING_PROTOCOL,
    provenance: true,
    remote_account: account,
    ...(own.jetstream ? { jetstream: true } : {}),
    ...(denied.length === 0 ? {} : { deny_pub: denied }),
  };
  return encoder.encode(`CONNECT ${JSON.stringify(connect)}\r\n`);
}

/** Parses CONNECT. Returns `undefined` if it is not a JSON object. */
export function readLeafConnect(json: Uint8Array): LeafConnect | undefined {
  const fields = readFields(json);
  if (fields === undefined) return undefined;
  return {
    user: fields.text("user"),
    password: fields.text("pass"),
    token: fields.text("auth_token"),
    nkey: fields.text("nkey"),
    signature: fields.text("sig"),
    proxySignature: fields.text("proxy_sig"),
    jwt: fields.text("jwt"),
    serverName: fields.text("name") || fields.text("server_id"),
    domain: fields.text("domain"),
    version: fields.text("version"),
    headers: fields.isSet("headers"),
    traces: fields.number("protocol") >= TRACING_PROTOCOL,
    takesProvenance: fields.isSet("provenance"),
    isHub: fields.isSet("is_hub"),
    wantsIsolation: fields.isSet("isolate"),
    cluster: fields.text("cluster"),
    remoteAccount: fields.text("remote_account"),
    denied: fields.textList("deny_pub"),
    lang: fields.text("lang"),
    gateway: fields.text("gateway"),
  };
}

/** To nats-server, an empty allow list allows nothing. */
function announced({ allow = [], deny = [] }: SubjectRules): SubjectRules {
  return { ...allow.length > 0 && { allow }, ...deny.length > 0 && { deny } };
}

function rulesIn(value: unknown): SubjectRules {
  if (typeof value !== "object" || value === null) return {};
  const rules = new Fields(value);
  return { allow: rules.textList("allow"), deny: rules.textList("deny") };
}
