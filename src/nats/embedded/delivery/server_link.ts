/** Connections to other servers, and the rules for forwarding between them. */
import { type ByteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import type { Message } from "../messages/message.ts";
import type { Place, RemoteInterest } from "../subjects/mod.ts";

/** The role of the other server: a member of this server's cluster, its leaf node, or its hub. */
export type Relation = "member" | "leaf" | "hub";

/** The origin of a message from another server. */
export interface Origin {
  readonly relation: Relation;
  /** The leaf cluster that the message was published in, or empty. That cluster's members already have the message. */
  leafCluster: ByteText;
  /** Whether it is not told of the interest beyond other leaf connections. */
  readonly isIsolated?: boolean;
}

/** A connection to another server, as delivery sees it. */
export interface ServerLink extends Origin {
  /** Whether the connection has closed. Its interest may not be fully removed yet. */
  readonly closed: boolean;
  /** Whether the other server traces the messages that it receives. */
  readonly traces?: boolean;
  /** Whether the connection's permissions let the message through. */
  permits(message: Message): boolean;
  /**
   * Sends a message once, for the plain subscriptions there and for one member of each of `queues`. The message and the
   * list are valid only during the call. Returns `false` if the message is not allowed there. Its trace headers are
   * disabled unless it `isTraced`.
   */
  send(account: string, message: Message, queues: readonly string[], isTraced?: boolean): boolean;
}

/** The origin of a message that was published on another server of the cluster. */
export const MEMBER: Origin = { relation: "member", leafCluster: NO_BYTES };

/**
 * Whether a message is forwarded to an interested server. Messages from and to leaf nodes are forwarded. All other
 * servers reach each other without this one: members directly, and the rest through the hub.
 */
export function passes(from: Origin, to: RemoteInterest<ServerLink>): boolean {
  const { route, leafCluster } = to;
  if (from === route || (leafCluster !== "" && leafCluster === from.leafCluster)) return false;
  return from.relation === "leaf" || route.relation === "leaf";
}

/** Counts the subscribers in one leaf cluster. An empty name means this server and leaf nodes outside a cluster. */
export function ownListenersAt({ locals, remotes }: Place, leafCluster: ByteText): number {
  let count = leafCluster === "" ? locals.length : 0;
  for (const remote of remotes as RemoteInterest<ServerLink>[]) {
    if (remote.route.relation === "leaf" && remote.leafCluster === leafCluster) count += remote.weight;
  }
  return count;
}

/** Returns the names of the leaf clusters that have interest. */
export function leafClustersAt({ remotes }: Place): ReadonlySet<ByteText> {
  const named = (remotes as RemoteInterest<ServerLink>[]).filter(({ route, leafCluster }) =>
    route.relation === "leaf" && leafCluster !== ""
  );
  return new Set(named.map(({ leafCluster }) => leafCluster));
}

/** Counts the subscribers that a message from `from` reaches through this server. */
export function listenersAt({ locals, remotes }: Place, from: Origin): number {
  let count = locals.length;
  for (const remote of remotes as RemoteInterest<ServerLink>[]) {
    const isHidden = from.isIsolated === true && (remote.route.relation !== "member" || remote.leafCluster !== "");
    if (!isHidden && passes(from, remote)) count += remote.weight;
  }
  return count;
}
