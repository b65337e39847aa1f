/** The cluster as clients are told of it. The routes provide the data. */
import type { ClusterOptions } from "./embedded_nats_options.ts";

export interface ClusterView {
  /** `undefined` while there is no cluster. */
  readonly name: string | undefined;
  /** Client URLs (`host:port`) of the other servers. */
  readonly peerUrls: readonly string[];
  /** Their WebSocket URLs. */
  readonly peerWebSocketUrls: readonly string[];
  /** Their leaf node URLs. */
  readonly peerLeafUrls: readonly string[];
  /** Whether another server that accepts clients has ever been connected. */
  readonly hadPeers: boolean;
}

export const NO_PEERS: ClusterView = {
  name: undefined,
  peerUrls: [],
  peerWebSocketUrls: [],
  peerLeafUrls: [],
  hadPeers: false,
};

/** Returns the view before any route is connected. */
export function initialCluster(cluster: ClusterOptions | undefined): ClusterView {
  return { ...NO_PEERS, name: cluster?.name };
}

interface PeerUrls {
  readonly connectUrls: readonly string[];
  readonly webSocketUrls: readonly string[];
  readonly leafUrls: readonly string[];
}

/** Returns the view for the given peers, or `before` itself if nothing has changed. */
export function clusterView(
  name: string | undefined,
  peers: readonly PeerUrls[],
  before: ClusterView,
): ClusterView {
  const urls = new Set(peers.flatMap(({ connectUrls }) => connectUrls));
  const webSocketUrls = new Set(peers.flatMap((peer) => peer.webSocketUrls));
  const leafUrls = new Set(peers.flatMap((peer) => peer.leafUrls));
  const isKnown = areThose(before.peerUrls, urls) && areThose(before.peerWebSocketUrls, webSocketUrls) &&
    areThose(before.peerLeafUrls, leafUrls);
  if (name === before.name && isKnown) return before;
  return {
    ...{ name, peerUrls: [...urls], peerWebSocketUrls: [...webSocketUrls], peerLeafUrls: [...leafUrls] },
    hadPeers: before.hadPeers || urls.size > 0,
  };
}

function areThose(known: readonly string[], now: ReadonlySet<string>): boolean {
  return known.length === now.size && known.every((one) => now.has(one));
}
