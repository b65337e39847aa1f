/** Converts the `leafnodes` configuration to the options of the embedded NATS server. */
import type { NatsOptions } from "../../../config/mod.ts";
import type { LeafNodeOptions, LeafPortOptions, LeafRemoteOptions } from "../../../nats/embedded/mod.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { System } from "../../registry.ts";
import { clientTlsOf, portOf, proxyOf, reportsOf, routeTlsOf } from "./embedded_options.ts";
import { given } from "../given.ts";
import { hasOwnLeafUsers, loginsOf, withAuthorities } from "./port_logins.ts";
import { optionalTextFile } from "../texts.ts";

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
  const { host, port, advertise, noAdvertise, tls, account, minVersion, compression } = nats.leafNodes;
  const secured = clientTlsOf(tls, false, system);
  return {
    ...{ host, port: portOf(port), noAdvertise, usesClientCredentials: !hasOwnLeafUsers(nats) },
    authorization: loginsOf(nats, "LEAFNODE"),
    webSocketAuthorization: withAuthorities(loginsOf(nats, "LEAFNODE_WS"), secured),
    ...given({
      compression,
      isolates: nats.leafNodes.isolate,
      advertise: advertise || undefined,
      account: account || undefined,
      minVersion: minVersion || undefined,
      tls: secured,
    }),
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
      ...{ proxy: proxyOf(remote.proxy), firstInfoTimeout: remote.firstInfoTimeout || undefined },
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
  const { keyAuthentication } = await import("../../../nats/client/mod.ts");
  const keys = credentials === undefined ? { nkeySeed } : { credentials };
  const sign = keyAuthentication({ servers: [], name: "", ...keys })!;
  return { source: credentials ?? nkeySeed, respond: (nonce) => ({ ...sign(nonce) }) };
}
