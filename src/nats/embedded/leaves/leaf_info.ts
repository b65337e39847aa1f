/**
 * INFO and CONNECT between a hub and its leaves. The hub sends INFO first; the leaf replies with CONNECT, and learns from a second
 * INFO what it may do. `compression.ts` describes the INFO that may come in between.
 */
import type { PermissionRules, SubjectRules } from "../embedded_nats_options.ts";
import { type JsonFields, readFields, text, texts } from "../peers/mod.ts";
import { TRACING_PROTOCOL } from "../messages/trace_headers.ts";

/** A hub's INFO. */
export interface HubInfo {
  /** The server's name, or its id if it has none. */
  readonly serverName: string;
  readonly headers: boolean;
  /** Whether it traces the messages that it receives. */
  readonly traces: boolean;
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
    ...(welcome === undefined ? {} : {
      connect_info: true,
      remote_account: welcome.account,
      ...(welcome.isSystemAccount ? { acc_is_sys: true } : {}),
      ...(welcome.rules?.subscribe === undefined ? {} : { import: welcome.rules.subscribe }),
      ...(welcome.rules?.publish === undefined ? {} : { export: welcome.rules.publish }),
    }),
  };
  return encoder.encode(`INFO ${JSON.stringify(info)}\r\n`);
}

/** Parses INFO. Returns `undefined` if it is not a JSON object. */
export function readHubInfo(json: Uint8Array): HubInfo | undefined {
  const raw = readFields(json);
  if (raw === undefined) return undefined;
  const maxPayload = Number(raw["max_payload"]);
  return {
    serverName: text(raw["server_name"]) || text(raw["server_id"]),
    headers: raw["headers"] === true,
    traces: Number(raw["proto"]) >= TRACING_PROTOCOL,
    tlsRequired: raw["tls_required"] === true,
    compression: text(raw["compression"]),
    nonce: text(raw["nonce"]),
    maxPayload: maxPayload > 0 ? maxPayload : Infinity,
    leafUrls: texts(raw["leafnode_urls"]),
    forLeaves: typeof raw["client_id"] === "number" && Array.isArray(raw["leafnode_urls"]),
    isWelcome: raw["connect_info"] === true,
    willWelcome: raw["info_on_connect"] === true,
    publish: rulesIn(raw["export"]),
    subscribe: rulesIn(raw["import"]),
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
  readonly credentials: JsonFields;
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
    remote_account: account,
    ...(own.jetstream ? { jetstream: true } : {}),
    ...(denied.length === 0 ? {} : { deny_pub: denied }),
  };
  return encoder.encode(`CONNECT ${JSON.stringify(connect)}\r\n`);
}

/** Parses CONNECT. Returns `undefined` if it is not a JSON object. */
export function readLeafConnect(json: Uint8Array): LeafConnect | undefined {
  const raw = readFields(json);
  if (raw === undefined) return undefined;
  return {
    user: text(raw["user"]),
    password: text(raw["pass"]),
    token: text(raw["auth_token"]),
    nkey: text(raw["nkey"]),
    signature: text(raw["sig"]),
    proxySignature: text(raw["proxy_sig"]),
    jwt: text(raw["jwt"]),
    serverName: text(raw["name"]) || text(raw["server_id"]),
    domain: text(raw["domain"]),
    version: text(raw["version"]),
    headers: raw["headers"] === true,
    traces: Number(raw["protocol"]) >= TRACING_PROTOCOL,
    isHub: raw["is_hub"] === true,
    wantsIsolation: raw["isolate"] === true,
    cluster: text(raw["cluster"]),
    remoteAccount: text(raw["remote_account"]),
    denied: texts(raw["deny_pub"]),
    lang: text(raw["lang"]),
    gateway: text(raw["gateway"]),
  };
}

function rulesIn(value: unknown): SubjectRules {
  if (typeof value !== "object" || value === null) return {};
  const { allow, deny } = value as JsonFields;
  return { allow: texts(allow), deny: texts(deny) };
}
