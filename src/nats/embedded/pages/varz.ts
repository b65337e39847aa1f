/** `/varz`: the server as a whole. */
import { clientInfo } from "../clients/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import { demandsCertificates, type LeafRemoteOptions } from "../embedded_nats_options.ts";
import type { ShownServer } from "./shown_server.ts";
import { uptimeText } from "../../../protocol/json/json_page.ts";
import { timeText } from "./page_texts.ts";

const nanosOf = (time: Millis) => Math.round(time * 1e6);

/** Returns the page's object, with keys in the Go server's order. */
export function varz(server: ShownServer): unknown {
  const now = server.clock.wall();
  // With JetStream, the server reports a later version than the Go STAN server's.
  const added = server.options.jetstream === true ? { ...clientTraffic(server), ...clientFailures(server) } : {};
  return {
    ...identity(server),
    ...limits(server),
    ...times(server, now),
    ...counters(server),
    ...tail(server),
    ...added,
    ...certificateEnd(server, server.options.tls),
  };
}

function certificateEnd({ network }: ShownServer, tls: { readonly certificate?: string } | undefined) {
  const [own] = tls?.certificate === undefined ? [] : network.certificates(tls.certificate);
  return own && { tls_cert_not_after: timeText(own.validUntil) };
}

function identity(server: ShownServer) {
  const { options } = server;
  const info = clientInfo({
    serverId: server.serverId,
    serverName: server.serverName,
    version: server.version,
    options,
    port: server.address.port,
    maxPayload: server.limits.maxPayload,
    authRequired: server.clients.clientPorts.authenticator.configured,
    cluster: server.cluster,
    lameDuck: server.lameDuckMode,
  }, { id: 0, address: "", nonce: undefined }) as Record<string, unknown>;
  const kept = ["server_id", "server_name", "version", "proto", "go", "host", "port"];
  const optional = ["auth_required", "tls_required", "tls_verify", "connect_urls"];
  return Object.fromEntries([...kept, ...optional].filter((key) => key in info).map((key) => [key, info[key]]));
}

function limits(server: ShownServer) {
  const { limits, options } = server;
  const { http } = options;
  return {
    max_connections: limits.maxConnections,
    ...(limits.maxSubscriptions > 0 ? { max_subscriptions: limits.maxSubscriptions } : {}),
    ping_interval: nanosOf(limits.pingInterval),
    ping_max: limits.pingMax,
    http_host: http?.address?.host ?? http?.secureAddress?.host ?? "",
    http_port: http?.address?.port ?? 0,
    http_base_path: http?.basePath ?? "",
    https_port: http?.secureAddress?.port ?? 0,
    auth_timeout: limits.authTimeout / 1_000,
    max_control_line: limits.maxControlLine,
    max_payload: limits.maxPayload,
    max_pending: limits.maxPending,
    cluster: clusterView(server),
    gateway: {},
    leaf: leafView(server),
    mqtt: mqttView(server),
    websocket: webSocketView(server),
    jetstream: {},
    tls_timeout: limits.tlsTimeout / 1_000,
    write_deadline: nanosOf(limits.writeDeadline),
  };
}

function clusterView(server: ShownServer) {
  const { cluster } = server.options;
  const { address, urls } = server.routes;
  if (cluster === undefined && address === undefined) return {};
  return {
    ...(server.cluster.name === undefined ? {} : { name: server.cluster.name }),
    addr: address?.host ?? cluster?.host ?? "",
    cluster_port: address?.port ?? cluster?.port ?? 0,
    auth_timeout: (cluster?.authorization?.timeout ?? 2_000) / 1_000,
    ...(urls.length > 0 ? { urls } : {}),
    tls_timeout: (cluster?.tls?.timeout ?? 2_000) / 1_000,
    ...(cluster?.tls === undefined ? {} : { tls_required: true, tls_verify: true }),
    ...certificateEnd(server, cluster?.tls),
  };
}

function leafView(server: ShownServer) {
  const { options: { leafNodes }, leaves: { address } } = server;
  const { port, remotes = [] } = leafNodes ?? {};
  return {
    ...(port === undefined || address === undefined ? {} : {
      ...{ host: port.host, port: address.port },
      ...(port.authorization.timeout === undefined ? {} : { auth_timeout: port.authorization.timeout / 1_000 }),
      ...(port.tls === undefined ? {} : { tls_timeout: (port.tls.timeout ?? 2_000) / 1_000, tls_required: true }),
      ...(demandsCertificates(port.tls) ? { tls_verify: true } : {}),
      ...certificateEnd(server, port.tls),
    }),
    ...(remotes.length === 0 ? {} : { remotes: remotes.map(remoteView) }),
  };
}

function remoteView({ account = "$G", urls, tls, denyExports = [], denyImports = [] }: LeafRemoteOptions) {
  const deny = {
    ...(denyExports.length === 0 ? {} : { exports: denyExports }),
    ...(denyImports.length === 0 ? {} : { imports: denyImports }),
  };
  return {
    local_account: account,
    ...(tls?.timeout === undefined ? {} : { tls_timeout: tls.timeout / 1_000 }),
    urls: urls.map((url) => url.replace(/^.*:\/\/|^/, "").replace(/^.*@/, "")),
    ...(Object.keys(deny).length === 0 ? {} : { deny }),
  };
}

function mqttView(server: ShownServer) {
  const { options: { mqtt: options }, mqtt } = server;
  if (options === undefined || mqtt === undefined || options.hasNoPort === true) return {};
  const { host, authorization: { noAuthUser, timeout }, tls, ackWait, maxAckPending } = options;
  return {
    ...{ host, port: mqtt.address.port },
    ...(noAuthUser === undefined ? {} : { no_auth_user: noAuthUser }),
    ...(timeout === undefined ? {} : { auth_timeout: timeout / 1_000 }),
    ...(tls?.verifyAndMap === true ? { tls_map: true } : {}),
    ...certificateEnd(server, tls),
    ...(ackWait === 0 ? {} : { ack_wait: nanosOf(ackWait) }),
    max_ack_pending: maxAckPending,
  };
}

function webSocketView(server: ShownServer) {
  const { options: { webSocket, authorization }, webSocketAddress } = server;
  if (webSocket === undefined || webSocketAddress === undefined) return {};
  const { host, advertise, authorization: own = authorization, handshakeTimeout = 0, tls } = webSocket;
  const { allowedOrigins = [], sameOrigin, compression, cookies } = webSocket;
  return {
    ...{ host, port: webSocketAddress.port },
    ...(advertise === undefined ? {} : { advertise }),
    ...(own?.noAuthUser === undefined ? {} : { no_auth_user: own.noAuthUser }),
    ...(cookies?.jwt ? { jwt_cookie: cookies.jwt } : {}),
    ...(handshakeTimeout === 0 ? {} : { handshake_timeout: nanosOf(handshakeTimeout) }),
    ...(own?.timeout === undefined ? {} : { auth_timeout: own.timeout / 1_000 }),
    ...(tls === undefined ? { no_tls: true } : {}),
    ...(tls?.verifyAndMap === true ? { tls_map: true } : {}),
    ...certificateEnd(server, tls),
    ...(sameOrigin === true ? { same_origin: true } : {}),
    ...(allowedOrigins.length === 0 ? {} : { allowed_origins: allowedOrigins }),
    ...(compression === true ? { compression: true } : {}),
  };
}

function times(server: ShownServer, now: bigint) {
  const usage = server.options.usage?.() ?? { memory: 0, cores: 1, cpu: 0 };
  return {
    start: timeText(server.started),
    now: timeText(now),
    uptime: uptimeText(now - server.started),
    mem: usage.memory,
    cores: usage.cores,
    gomaxprocs: usage.cores,
    cpu: usage.cpu,
  };
}

function counters(server: ShownServer) {
  const routes = server.routes.list();
  const leaves = server.leaves.list();
  const others = [...routes, server.routes.past, ...leaves, server.leaves.past];
  const sum = server.totals.plus([...server.sessions.values(), ...server.localBuses.all, ...others]);
  const listed = [...server.localBuses.all].filter((bus) => bus.id > 0).length;
  let subscriptions = 0;
  for (const account of server.accounts.values()) subscriptions += account.tree.localCount + account.tree.remoteCount;
  return {
    connections: server.sessions.size + listed,
    total_connections: sum.connections + listed,
    routes: routes.length,
    remotes: routes.length,
    leafnodes: leaves.length,
    in_msgs: sum.inMessages,
    out_msgs: sum.outMessages,
    in_bytes: sum.inBytes,
    out_bytes: sum.outBytes,
    slow_consumers: sum.slowConsumers,
    subscriptions,
    http_req_stats: Object.fromEntries([...server.totals.requests].sort(([a], [b]) => a < b ? -1 : 1)),
  };
}

function clientTraffic({ totals, sessions, localBuses }: ShownServer) {
  const sum = totals.plus([...sessions.values(), ...localBuses.all]);
  return {
    in_client_msgs: sum.inMessages,
    in_client_bytes: sum.inBytes,
    out_client_msgs: sum.outMessages,
    out_client_bytes: sum.outBytes,
  };
}

/** Routes and leaf connections are not counted. */
export function clientFailures({ totals: { slowConsumers, staleConnections } }: ShownServer) {
  return {
    stale_connections: staleConnections,
    slow_consumer_stats: { clients: slowConsumers },
    stale_connection_stats: { clients: staleConnections },
  };
}

function tail(server: ShownServer) {
  const { systemAccount, serverTags = [], serverMetadata: metadata } = server.options;
  const { pinnedAccountFailures } = server.totals;
  const proxies = server.options.authorization?.proxies?.trusted ?? [];
  return {
    config_load_time: timeText(server.configured),
    ...(serverTags.length === 0 ? {} : { tags: serverTags }),
    ...(metadata === undefined ? {} : { metadata }),
    ...(systemAccount === undefined ? {} : { system_account: systemAccount }),
    ...(pinnedAccountFailures === 0 ? {} : { pinned_account_fails: pinnedAccountFailures }),
    ocsp_peer_cache: {},
    ...(proxies.length === 0 ? {} : { proxies: { trusted: proxies.map((key) => ({ key })) } }),
  };
}
