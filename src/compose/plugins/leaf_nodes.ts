/** Converts the `leafnodes` configuration to the options of the embedded NATS server. */
import type { NatsOptions } from "../../config/mod.ts";
import type { LeafNodeOptions, LeafPortOptions, LeafRemoteOptions } from "../../nats/embedded/mod.ts";
import type { Millis } from "../../protocol/units.ts";
import type { System } from "../registry.ts";
import { authorizationOf, clientTlsOf, portOf, proxiesOf, reportsOf, routeTlsOf } from "./embedded_options.ts";
import { given } from "./given.ts";
import { optionalTextFile } from "./texts.ts";

const SECOND: Millis = 1_000;

/** Returns `undefined` if there is neither a leaf port nor a remote. */
export async function leafNodesOf(nats: NatsOptions, system: System): Promise<LeafNodeOptions | undefined> {
  const { port, remotes, reconnect, isolate } = nats.leafNodes;
  const hubs = remotes.filter(({ disabled }) => !disabled);
  if (port === 0 && hubs.length === 0) return undefined;
  return {
    ...(port === 0 ? {} : { port: leafPortOf(nats, system) }),
    remotes: await Promise.all(
      hubs.map((remote) => remoteOf({ ...remote, ...given({ isolate: isolate || undefined }) }, system)),
    ),
    ...(reconnect === 0 ? {} : { reconnectDelay: reconnect * SECOND }),
    reportFailures: reportsOf(nats),
  };
}

function leafPortOf(nats: NatsOptions, system: System): LeafPortOptions {
  const { host, port, advertise, noAdvertise, tls, account, minVersion, authTimeout, compression } = nats.leafNodes;
  const own = ownUsersOf(nats);
  const proxies = proxiesOf(nats, nats.leafNodes.proxyRequired === true || (own === undefined && nats.proxyRequired));
  return {
    ...{ host, port: portOf(port), noAdvertise, usesClientCredentials: own === undefined },
    authorization: { ...own ?? authorizationOf(nats, "LEAFNODE"), ...proxies, timeout: authTimeout * SECOND },
    webSocketAuthorization: { ...own ?? authorizationOf(withWebSocketLogins(nats), "LEAFNODE_WS"), ...proxies },
    ...given({
      compression,
      isolates: nats.leafNodes.isolate,
      advertise: advertise || undefined,
      account: account || undefined,
      minVersion: minVersion || undefined,
      tls: clientTlsOf(tls, false, system),
    }),
  };
}

/**
 * Leaf nodes on the WebSocket port log in as other leaf nodes do, with that port's `no_auth_user`. If those need no
 * credentials, the port's own user or token applies: `/leafnode` must not be a way around it.
 */
function withWebSocketLogins(nats: NatsOptions): NatsOptions {
  const { user, password, token, noAuthUser } = nats.webSocket;
  const isOpen = nats.user === "" && nats.token === "" && nats.users.length === 0 && nats.nkeys.length === 0;
  return { ...nats, ...(isOpen ? { user, password, token } : {}), noAuthUser: noAuthUser || nats.noAuthUser };
}

function proxyOf({ proxy }: NatsOptions["leafNodes"]["remotes"][number]): LeafRemoteOptions["proxy"] {
  if (proxy === undefined || proxy.url === "") return undefined;
  const { url, username, password, timeout } = proxy;
  const { hostname, port } = new URL(url);
  const address = { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) || 80 };
  return { ...address, username, password, ...given({ timeout: timeout || undefined }) };
}

/** Returns the block's own users, or `undefined` if leaf nodes log in as clients do. */
function ownUsersOf({ leafNodes }: NatsOptions): LeafPortOptions["authorization"] | undefined {
  const { user, password, nkey, users } = leafNodes;
  if (user !== "") return { user, password };
  if (nkey !== "") return { nkeys: [{ nkey }] };
  if (users.length === 0) return undefined;
  return {
    users: users.map(({ account, ...login }) => ({ ...login, ...(account === "" ? {} : { account }) })),
  };
}

async function remoteOf(
  remote: NatsOptions["leafNodes"]["remotes"][number],
  system: System,
): Promise<LeafRemoteOptions> {
  const { urls, inOrder, account, tls, hub: isHub, denyImports, denyExports } = remote;
  return {
    ...{ urls, inOrder, isHub, denyImports, denyExports },
    ...given({
      account: account || undefined,
      tls: tls && { ...routeTlsOf(tls, system), handshakeFirst: tls.handshakeFirst === true },
      ...{ compression: remote.compression, webSocketCompression: remote.webSocketCompression },
      ...{ proxy: proxyOf(remote), firstInfoTimeout: remote.firstInfoTimeout || undefined },
      ...{ isIsolated: remote.isolate, wantsIsolation: remote.requestsIsolation },
      ignoresDiscoveredServers: remote.ignoresDiscoveredServers,
      login: await loginOf(remote, system),
    }),
  };
}

/** The key library is loaded on demand, because few servers need it and it slows the start. */
async function loginOf(
  { credentials: path, nkeySeed }: NatsOptions["leafNodes"]["remotes"][number],
  { files }: System,
): Promise<LeafRemoteOptions["login"]> {
  const credentials = optionalTextFile(files, path, "leafnode credentials");
  if (credentials === undefined && nkeySeed === "") return undefined;
  const { keyAuthentication } = await import("../../nats/client/mod.ts");
  const keys = credentials === undefined ? { nkeySeed } : { credentials };
  const sign = keyAuthentication({ servers: [], name: "", ...keys })!;
  return { source: credentials ?? nkeySeed, respond: (nonce) => ({ ...sign(nonce) }) };
}
