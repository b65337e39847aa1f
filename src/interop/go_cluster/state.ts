/**
 * The replicated state of a Go cluster: clients, channels, subscriptions and pending messages. The messages are in the
 * store.
 */
import type { ClientInfo, SubscriptionState } from "../../protocol/messages/stored_records.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

/** A subscription of any kind. An offline durable and the placeholder of an empty durable group are closed. */
export type GoSubscription = { -readonly [K in keyof SubscriptionState]: SubscriptionState[K] } & {
  readonly pending: Set<Sequence>;
};

export interface Group {
  readonly name: string;
  /** In the order of joining. An empty durable group has one closed member, which keeps its position. */
  members: GoSubscription[];
  /** Unacknowledged messages of departed members that the log does not show as sent to another member. */
  readonly left: Set<Sequence>;
}

export interface Channel {
  readonly name: string;
  /** The incarnation of this channel name; 0 before version 0.17. */
  readonly id: number;
  /** The index of the entry that created the channel, or of the snapshot that it was restored from. */
  readonly since: number;
  first: Sequence;
  last: Sequence;
  /** The timestamp of the newest message; 0 if only the store has it. */
  lastTimestamp: Nanos;
  nextSubscriptionId: number;
  /** The subscriptions that are not in a queue group. */
  readonly subscriptions: Set<GoSubscription>;
  readonly groups: Map<string, Group>;
}

export interface State {
  readonly clients: Map<string, ClientInfo>;
  readonly channels: Map<string, Channel>;
}

export function newChannel(name: string, id: number, since: number): Channel {
  return {
    ...{ name, id, since, first: 0, last: 0, lastTimestamp: 0n, nextSubscriptionId: 1 },
    subscriptions: new Set(),
    groups: new Map(),
  };
}

/** The highest sequence that was sent to any member of a group. */
export function groupLastSent({ members }: Group): Sequence {
  return members.reduce((last, member) => Math.max(last, member.lastSent), 0);
}

/** All subscriptions of a channel, by their ids. */
export function subscriptionsOf(channel: Channel): GoSubscription[] {
  const grouped = [...channel.groups.values()].flatMap(({ members }) => members);
  return [...channel.subscriptions, ...grouped].sort((a, b) => a.id - b.id);
}
