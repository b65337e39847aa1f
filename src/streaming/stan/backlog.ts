/** The backlog of durables and durable queue groups. */
import type { Sequence } from "../../protocol/units.ts";
import { movedTo } from "./moved.ts";
import { durableOf } from "./shared_durables.ts";
import { type Channel, countUndelivered, filtersOf, firstUndelivered, type Subscription } from "../core/mod.ts";

export interface Backlog {
  readonly channel: Channel;
  /** Empty for a group. */
  readonly clientId: string;
  readonly durableName: string;
  /** Empty for a plain durable. */
  readonly queueName: string;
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

/** Returns the backlogs of the durables that have not moved to JetStream. `first`: the channel's first message. */
export function backlogsOf(channel: Channel, first: Sequence): Backlog[] {
  const plain = [...channel.durables.values()].filter(isHere).map((subscription) => {
    const { clientId, durableName } = subscription;
    return backlogOf(channel, first, subscription, [subscription], { clientId, durableName, queueName: "" });
  });
  const shared = [...channel.groups.values()].flatMap((group) => {
    const mark = group.name.indexOf(":");
    if (mark < 0 || (group.placeholder !== undefined && !isHere(group.placeholder))) return [];
    const members = group.placeholder === undefined ? group.members : [...group.members, group.placeholder];
    const { queueGroup: queueName, ...names } = groupNames(group.name);
    return [backlogOf(channel, first, group, members, { ...names, queueName })];
  });
  return [...plain, ...shared];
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

function backlogOf(
  channel: Channel,
  first: Sequence,
  { lastSent, missed }: Pick<Subscription, "lastSent" | "missed">,
  members: readonly Subscription[],
  names: Pick<Backlog, "clientId" | "durableName" | "queueName">,
): Backlog {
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
  // With a filter, or with interest or work-queue retention, a removed message need not have been for this consumer.
  const wantsAll = consumer === undefined ||
    (filtersOf(consumer.config).length === 0 && channel.stream?.config.retention === "limits");
  const oldest = Math.max(Math.min(oldestPending, next), first);
  return {
    channel,
    ...names,
    undelivered,
    unacknowledged,
    oldestUnacknowledged: oldestPending === Infinity ? undefined : oldestPending,
    oldest: undelivered + unacknowledged === 0 || oldest > channel.last ? undefined : oldest,
    redelivered,
    missed: missed + (wantsAll ? Math.max(0, first - lastSent - 1) : 0),
  };
}
