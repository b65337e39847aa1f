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
  readonly isHub: boolean;
  readonly account: string;
  readonly address: string;
  readonly roundTrip: Millis;
  /** The time since the last contact. */
  readonly idle: Millis;
}

export interface LeafLinks {
  remotes(): readonly LeafRemoteState[];
  connections(): readonly LeafConnectionState[];
  /** Pings each connected remote. */
  pingRemotes(): void;
}
