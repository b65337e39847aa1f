/** What durables have not done with: those of a client, and those that a queue group shares. */
import type { Sequence } from "../../protocol/units.ts";
import { movedTo } from "./moved.ts";
import { durableOf } from "./shared_durables.ts";
import { type Channel, countUndelivered, filtersOf, firstUndelivered, type Subscription } from "../core/mod.ts";

export interface Backlog {
  readonly channel: Channel;
  /** Empty for a group. */
  readonly clientId: string;
  readonly durableName: string;
  /** Empty where there is no group. */
  readonly queueName: string;
  /** Messages that it has not been sent yet. */
  readonly undelivered: number;
  /** Sent and not acknowledged. */
  readonly unacknowledged: number;
  readonly oldestUnacknowledged: Sequence | undefined;
  /** The oldest message that it has not acknowledged, sent or not, as far as it is still there. */
  readonly oldest: Sequence | undefined;
  /** How often this server has sent it a message again. */
  readonly redelivered: number;
  /** Messages that were removed before it was sent them, as far as this server has led since. */
  readonly missed: number;
}

/** The durables that are served here of a channel whose first message is `first`. */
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

/** Whose a subscription is; a group is its members' together. What does not apply is empty. */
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
  // Of others nobody knows for whom the messages were that have gone.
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
