/** The backlog of durables and durable queue groups. */
import type { Sequence } from "../../protocol/units.ts";
import { movedTo } from "./moved.ts";
import { durableOf } from "./shared_durables.ts";
import {
  type Channel,
  consumerIndexOf,
  countUndelivered,
  cursorOf,
  firstUndelivered,
  needsEverySequence,
  type Subscription,
} from "../core/mod.ts";

/** A durable or a durable queue group. */
export interface Durable {
  readonly channel: Channel;
  /** Empty for a group. */
  readonly clientId: string;
  readonly durableName: string;
  /** Empty for a plain durable. */
  readonly queueName: string;
  readonly position: Pick<Subscription, "lastSent" | "missed">;
  readonly members: readonly Subscription[];
}

export interface Backlog extends Omit<Durable, "position" | "members"> {
  /** The number of messages not sent yet. */
  readonly undelivered: number;
  /** Sent and not acknowledged. */
  readonly unacknowledged: number;
  readonly oldestUnacknowledged: Sequence | undefined;
  /** The oldest stored message that is not acknowledged, whether sent or not. */
  readonly oldest: Sequence | undefined;
  /** The number of redeliveries by this server. */
  readonly redelivered: number;
  /** The number of messages removed before delivery, counted only while this server was the leader. */
  readonly missed: number;
}

/** Yields the durables that have not moved to JetStream. The channel may change during the iteration. */
export function* durablesOf(channel: Channel): Generator<Durable> {
  for (const position of channel.durables.values()) {
    const { clientId, durableName } = position;
    if (isHere(position)) yield { channel, clientId, durableName, queueName: "", position, members: [position] };
  }
  for (const position of channel.groups.values()) {
    const { name, placeholder } = position;
    if (!name.includes(":") || (placeholder !== undefined && !isHere(placeholder))) continue;
    const members = placeholder === undefined ? position.members : [...position.members, placeholder];
    const { clientId, durableName, queueGroup: queueName } = groupNames(name);
    yield { channel, clientId, durableName, queueName, position, members };
  }
}

/** Returns the names that identify a subscription or its group. Names that do not apply are empty. */
export function namesOf({ clientId, durableName, group }: Subscription): SubscriberNames {
  return group === undefined ? { clientId, durableName, queueGroup: "" } : groupNames(group.name);
}

interface SubscriberNames {
  readonly clientId: string;
  readonly durableName: string;
  readonly queueGroup: string;
}

function groupNames(name: string): SubscriberNames {
  const mark = name.indexOf(":");
  const names = { clientId: "", durableName: name.slice(0, Math.max(mark, 0)), queueGroup: name.slice(mark + 1) };
  return { ...names, ...durableOf(name) };
}

function isHere(subscription: Subscription): boolean {
  return movedTo(subscription) === undefined;
}

/** Returns {@link Backlog.missed} alone, which is cheap. `first` is the channel's first message. */
export function missedBy(
  { position, members }: Pick<Durable, "position" | "members">,
  first: Sequence,
): number {
  const consumer = members[0]?.group?.consumer;
  // An ephemeral consumer without acks, such as an ordered one, only watches.
  if (consumer?.config.ack_policy === "none" && !consumer.config.durable_name && consumer.config.sourcing !== true) {
    return 0;
  }
  const cursor = consumer === undefined ? position.lastSent : cursorOf(consumer);
  const gap = consumer === undefined || needsEverySequence(consumer) ? Math.max(0, first - cursor - 1) : 0;
  // The gap also shows the losses from before this server led.
  return Math.max(position.missed + gap, consumer?.sub.evicted ?? 0);
}

/** `first` is the channel's first message. */
export function backlogOf(durable: Durable, first: Sequence): Backlog {
  const { channel, position: { lastSent }, members, ...names } = durable;
  let unacknowledged = 0;
  let redelivered = 0;
  let oldestPending = Infinity;
  for (const { pending, redelivered: again } of members) {
    unacknowledged += pending.size;
    redelivered += again;
    for (const sequence of pending.keys()) if (sequence < oldestPending) oldestPending = sequence;
  }
  const consumer = members[0]?.group?.consumer;
  const next = firstUndelivered(channel, lastSent, first, consumer) ?? Infinity;
  const undelivered = countUndelivered(channel, lastSent, first, consumer);
  const oldest = Math.max(Math.min(oldestPending, next), first);
  return {
    channel,
    ...names,
    undelivered,
    unacknowledged,
    oldestUnacknowledged: oldestPending === Infinity ? undefined : oldestPending,
    oldest: undelivered + unacknowledged === 0 || oldest > channel.last ? undefined : oldest,
    redelivered,
    missed: missedBy(durable, first),
  };
}

/** The messages that limits have removed from a work queue while no consumer had their subject. */
export function unclaimedOf(channel: Channel): number {
  return consumerIndexOf(channel)?.unclaimed ?? 0;
}
