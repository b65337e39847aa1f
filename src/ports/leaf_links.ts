/** The leaf connections of the embedded NATS server, as monitoring sees them. */
import type { Millis } from "../protocol/units.ts";

/** A hub that sends nothing for this long after a ping does not respond. */
export const LEAF_REPLY_TIMEOUT: Millis = 3_000;

/** One entry of `leafnodes.remotes`. */
export interface LeafRemoteState {
  /** The configured addresses, without credentials. */
  readonly name: string;
  readonly account: string;
  /** Why the remote carries no messages; `undefined` if it does. */
  readonly error: string | undefined;
  /** Whether nothing has arrived since a ping that is not overdue yet. */
  readonly isAwaited: boolean;
}

/** A connection with a hub or a leaf node. */
export interface LeafConnectionState {
  readonly id: number;
  /** The peer's server name. */
  readonly name: string;
  /** The JetStream domain of a leaf node; empty for a hub, and without one. */
  readonly domain: string;
  /** The cluster of a leaf node; empty for a hub, and without one. */
  readonly cluster: string;
  readonly isHub: boolean;
  readonly account: string;
  readonly address: string;
  readonly roundTrip: Millis;
  /** The time since the last contact. */
  readonly idle: Millis;
  /** The time since it connected. */
  readonly age: Millis;
}

/** The messages that leaf connections have dropped since the start, including connections that are closed. */
export interface LeafDrops {
  readonly total: number;
  readonly last: LeafDrop | undefined;
}

export interface LeafDrop {
  /** The peer's server name. */
  readonly name: string;
  /** This server's `max_pending` or memory, or the peer's `max_payload`. */
  readonly limit: "max_pending" | "memory" | "max_payload";
  /** Monotonic time. */
  readonly at: Millis;
}

export interface LeafLinks {
  readonly drops: LeafDrops;
  remotes(): readonly LeafRemoteState[];
  connections(): readonly LeafConnectionState[];
  /** Pings each connected remote. */
  pingRemotes(): void;
}
