/** Translates the NATS configuration into the embedded server's options, and reads the files that it names. */
import {
  accountOfBridge,
  hasBroker,
  isNatsOnly,
  natsLimitsOf,
  type NatsOptions,
  type NatsTlsOptions,
  type Options,
} from "../../../config/mod.ts";
import type {
  AccountOptions,
  EmbeddedNatsOptions,
  LeafRemoteOptions,
  RouteTlsOptions,
  TlsRules,
} from "../../../nats/embedded/mod.ts";
import type { TlsOptions } from "../../../ports/network.ts";
import { adminSubject } from "../../../protocol/administration.ts";
import { bufferSizes, fittingPending } from "../../../protocol/buffer_sizes.ts";
import type { Millis } from "../../../protocol/units.ts";
import { ALL_TIERS, UNLIMITED_ACCOUNT } from "../../../protocol/jetstream/account_limits.ts";
import type { System } from "../../registry.ts";
import { accountSource } from "./account_resolver.ts";
import { given } from "../given.ts";
import { loginsOf, permissionsOf, withAuthorities } from "./port_logins.ts";
import { optionalTextFile, readTextFile } from "../texts.ts";

const SECOND: Millis = 1000;

export function embeddedOptions(options: Options, system: System): EmbeddedNatsOptions {
  const { nats, streaming } = options;
  const { host, port, serverName, clientAdvertise, systemAccount, serverTags, noHeaderSupport, jetstream } = nats;
  const { jetstreamDomain, serverMetadata, defaultDomains } = nats;
  return {
    ...natsLimitsOf(nats),
    maxPending: fittingPending(nats.maxPending, nats.maxPayload, system.usage?.()),
    host,
    port: portOf(port),
    serverTags,
    noHeaderSupport,
    jetstream,
    jetstreamDomain,
    unexported: ownAdminSubjects(options),
    ...given({
      serverName: serverName || undefined,
      clientAdvertise: clientAdvertise || undefined,
      systemAccount: systemAccount || undefined,
      refusesClients: nats.zeroConnections === "refuse" || undefined,
      usage: system.usage,
      memory: system.memory,
      reclaimMemory: system.reclaimMemory,
      proxyProtocol: nats.proxyProtocol,
      retriesWrites: nats.retriesWrites,
      traceHeaders: nats.traceHeaders,
      ...{ serverMetadata, defaultDomains },
    }),
    maxUnconfirmed: bufferSizes(system.usage?.().memoryLimit).unconfirmed,
    localAddresses: system.network.addresses(),
    http: httpOf(nats),
    authorization: loginsOf(nats, "STANDARD"),
    ...given({ operators: operatorsOf(nats, system) }),
    accounts: [...nats.accounts.map(accountOf), ...globalAccountOf(nats)],
    ...given({
      tls: clientTlsOf(nats.tls, nats.allowNonTls, system),
      cluster: clusterOf(nats, system),
      webSocket: webSocketOf(nats, system),
      mqtt: mqttOf({ nats, streaming }, system),
    }),
  };
}

/**
 * A server beyond a leaf connection may have the same cluster ID, and must not execute the commands that are given here.
 * Partitions, a standby's active server, and the nodes of a cluster without routes may really be there.
 */
function ownAdminSubjects(options: Options): string[] {
  const { nats, streaming } = options;
  const isSpread = streaming.partitioning || streaming.ftGroup !== "" ||
    (streaming.cluster.clustered && nats.cluster.port === 0);
  return isSpread || isNatsOnly(options) ? [] : [adminSubject(streaming.clusterId, ">")];
}

function httpOf(
  { httpHost: host, httpPort, httpsPort, httpBasePath }: NatsOptions,
): NonNullable<EmbeddedNatsOptions["http"]> {
  return {
    ...(httpPort === 0 ? {} : { address: { host, port: httpPort } }),
    ...(httpsPort === 0 ? {} : { secureAddress: { host, port: httpsPort } }),
    ...(httpBasePath === "/" ? {} : { basePath: httpBasePath }),
  };
}

function operatorsOf(
  { operators, systemAccount }: NatsOptions,
  system: System,
): EmbeddedNatsOptions["operators"] | undefined {
  const { keys, strictKeys, pinnedAccounts } = operators;
  if (keys.length === 0) return undefined;
  const pinned = pinnedAccounts.length === 0 ? {} : { pinnedAccounts: [...pinnedAccounts, systemAccount] };
  return { keys, strictKeys, ...pinned, ...accountSource(operators, system) };
}

/** -1 stands for any free port. */
export function portOf(port: number): number {
  return port === -1 ? 0 : port;
}

/** Returns the global account, which holds the users outside of configured accounts. */
function globalAccountOf({ mappings }: NatsOptions): AccountOptions[] {
  return mappings.length === 0 ? [] : [{ name: "$G", mappings }];
}

/** -1 is unlimited. */
function accountOf(account: NatsOptions["accounts"][number]): AccountOptions {
  const { name, limits, imports, exports, mappings, jetstream, jetstreamLimits: tier } = account;
  const { maxConnections, maxSubscriptions, maxPayload, maxLeafNodes } = limits;
  return {
    ...{ name, imports, exports, mappings },
    ...given({ defaultPermissions: account.defaultPermissions && permissionsOf(account.defaultPermissions) }),
    ...given({ trace: account.trace }),
    ...(jetstream ? { jetStream: tier === undefined ? UNLIMITED_ACCOUNT : new Map([[ALL_TIERS, tier]]) } : {}),
    ...(maxConnections < 0 ? {} : { maxConnections }),
    ...(maxSubscriptions < 0 ? {} : { maxSubscriptions }),
    ...(maxPayload < 0 ? {} : { maxPayload }),
    ...(maxLeafNodes < 0 ? {} : { maxLeafNodes }),
  };
}

function tlsOf(tls: NatsTlsOptions, { files }: System): TlsOptions & TlsRules {
  const { cipherSuites, pinnedCerts } = tls;
  return {
    ...given({
      certificate: optionalTextFile(files, tls.certFile, "certificate"),
      key: optionalTextFile(files, tls.keyFile, "key"),
      authorities: optionalTextFile(files, tls.caFile, "certificate authority"),
      otherCertificates: tls.otherCerts?.map(({ certFile, keyFile }) => ({
        certificate: readTextFile(files, certFile, "certificate"),
        key: readTextFile(files, keyFile, "key"),
      })),
      needsTls13: tls.needsTls13,
    }),
    ...{ cipherSuites, pinnedCerts, verify: tls.verify || tls.verifyAndMap, timeout: tls.timeout * SECOND },
  };
}

export function clientTlsOf(
  tls: NatsTlsOptions | undefined,
  allowNonTls: boolean,
  system: System,
): EmbeddedNatsOptions["tls"] | undefined {
  if (tls === undefined) return undefined;
  const { verifyAndMap, connectionRateLimit, handshakeFirst } = tls;
  return { ...tlsOf(tls, system), verifyAndMap, connectionRateLimit, handshakeFirst, allowNonTls };
}

export function routeTlsOf(tls: NatsTlsOptions, system: System): RouteTlsOptions {
  const { insecure, verifyAndMap, verifyCertAndCheckKnownUrls: knownUrlsOnly } = tls;
  return { ...tlsOf(tls, system), insecure, verifyAndMap, knownUrlsOnly };
}

function webSocketOf(nats: NatsOptions, system: System): EmbeddedNatsOptions["webSocket"] | undefined {
  const { host, port, advertise, tls, sameOrigin, allowedOrigins, compression, handshakeTimeout } = nats.webSocket;
  const { jwtCookie: jwt, userCookie: user, passwordCookie: password, tokenCookie: token } = nats.webSocket;
  if (port === 0) return undefined;
  return {
    ...{ host, port: portOf(port), sameOrigin, allowedOrigins, compression },
    ...given({
      advertise: advertise || undefined,
      tls: clientTlsOf(tls, false, system),
      handshakeTimeout: handshakeTimeout || undefined,
      headers: nats.webSocket.headers,
    }),
    authorization: loginsOf(nats, "WEBSOCKET"),
    ...([jwt, user, password, token].every((name) => name === "") ? {} : { cookies: { jwt, user, password, token } }),
  };
}

function mqttOf({ nats, streaming }: Pick<Options, "nats" | "streaming">, system: System): EmbeddedNatsOptions["mqtt"] {
  if (nats.mqtt === undefined || !hasBroker(nats)) return undefined;
  const { port, tls, tlsListen, bridges = [], fleet, passwords: _, ...settings } = nats.mqtt;
  const secured = clientTlsOf(tls, false, system);
  const tlsPort = tlsListen &&
    { ...tlsListen, port: portOf(tlsListen.port), authorization: loginsOf(nats, "MQTT_TLS") };
  const { clusterId, cluster, ftGroup } = streaming;
  const node = cluster.clustered ? cluster.nodeId : ftGroup === "" ? clusterId : "";
  return {
    ...{ ...settings, port: portOf(port), group: clusterId },
    ...given({ tls: secured, tlsPort, node: node || undefined }),
    ...port === 0 && { hasNoPort: true },
    ...fleet &&
      { fleet: { ...fleet, account: accountOfBridge(nats, { account: fleet.account || (settings.account ?? "") }) } },
    bridges: bridges.map(({ tls, alpn, proxy, ...bridge }) => ({
      ...{ ...bridge, account: accountOfBridge(nats, bridge) },
      ...given({ tls: tls && { ...routeTlsOf(tls, system), ...given({ alpn }) }, proxy: proxyOf(proxy) }),
    })),
    maxSessionExpiry: Math.ceil(settings.inactiveThreshold / SECOND),
    authorization: loginsOf(nats, "MQTT"),
    webSocketAuthorization: withAuthorities(loginsOf(nats, "MQTT_WS"), secured),
  };
}

export function proxyOf(proxy: NatsOptions["leafNodes"]["remotes"][number]["proxy"]): LeafRemoteOptions["proxy"] {
  if (proxy === undefined || proxy.url === "") return undefined;
  const { url, username, password, timeout } = proxy;
  const { hostname, port } = new URL(url);
  const address = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || 80 };
  return { ...address, username, password, ...given({ timeout: timeout || undefined }) };
}

/** Returns the intervals at which failed connection attempts are logged. */
export function reportsOf({ connectErrorReports, reconnectErrorReports }: NatsOptions) {
  return { first: connectErrorReports, again: reconnectErrorReports };
}

function clusterOf(nats: NatsOptions, system: System): EmbeddedNatsOptions["cluster"] | undefined {
  const { name, host, port, advertise, noAdvertise, connectRetries, user, password, permissions, tls } = nats.cluster;
  if (port === 0) return undefined;
  return {
    ...{ host, port: portOf(port), noAdvertise, connectRetries, routes: nats.routes ?? [] },
    ...given({ name: name || undefined, advertise: advertise || undefined, tls: tls && routeTlsOf(tls, system) }),
    reportFailures: reportsOf(nats),
    ...(user === "" ? {} : { authorization: { user, password, timeout: nats.cluster.authTimeout * SECOND } }),
    ...(permissions === null ? {} : {
      permissions: given({ import: permissions.publish, export: permissions.subscribe }),
    }),
  };
}
