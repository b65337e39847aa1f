/**
 * Queue groups: membership, load balancing, and the reassignment of a leaving member's messages.
 *
 * The leader assigns messages to members and reports that to followers. Only the successor of a leaving member is
 * chosen by each replica itself, so that choice depends only on the sequence and the member ids.
 */
import type { Subscribe } from "../../protocol/operations/operations.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  armAtMost,
  bringOnline,
  type Channel,
  type Client,
  type Context,
  isFull,
  isUnwanted,
  pendingInOrder,
  type QueueGroup,
  recordOf,
  setDeadline,
  type Subscription,
  subscriptionLine,
  subscriptionOf,
  takeOffline,
  takeOver,
} from "../core/mod.ts";
import { required } from "../../protocol/assert.ts";

/** How long after a member left its messages are redelivered to others. Milliseconds. */
const TRANSFER_DELAY = 100;
/** Former members that a group remembers. */
const FORMER_MAX = 16;
/**
 * The deadline of a message that this follower reassigned itself. A late report about the former member may still
 * release it.
 */
export const REASSIGNED: Millis = -1;

/** Returns a group's key. A durable group is distinct from a non-durable group of the same queue name. */
export function groupName({ queueGroup, durableName }: Pick<Subscribe, "queueGroup" | "durableName">): string {
  return durableName === "" ? queueGroup : `${durableName}:${queueGroup}`;
}

export function newGroup(name: string, lastSent: Sequence): QueueGroup {
  return {
    name,
    lastSent,
    missed: 0,
    members: [],
    placeholder: undefined,
    formerIds: [],
    redeliveries: new Map(),
    onHold: false,
    consumer: undefined,
  };
}

/** Whether a joining member takes over the group's placeholder, and so needs no new subscription. */
export function takesPlaceholder(channel: Channel, name: string): boolean {
  return channel.groups.get(name)?.placeholder !== undefined;
}

/** Adds a new subscription to the channel. A member's durable name is part of its group's name. */
export function addSubscription(
  channel: Channel,
  group: QueueGroup | undefined,
  operation: Subscribe,
  lastSent: Sequence,
): Subscription {
  const { clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs, durableName } = operation;
  const subscription = subscriptionOf(channel, group, {
    ...{ id: ++channel.lastSubscriptionId, clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs, lastSent },
    queueGroup: group?.name ?? "",
    durableName: group === undefined ? durableName : "",
    isDurable: durableName !== "",
    isClosed: false,
  });
  channel.subscriptions.set(subscription.id, subscription);
  return subscription;
}

/** Adds a member, or turns the placeholder into one. `startAfter` counts for the first member of a new group only. */
export function join(
  context: Context,
  channel: Channel,
  name: string,
  operation: Subscribe,
  client: Client,
  startAfter: Sequence,
): Subscription {
  let group = channel.groups.get(name);
  if (group === undefined) channel.groups.set(name, group = newGroup(name, startAfter));
  const { placeholder } = group;
  if (placeholder !== undefined) {
    group.placeholder = undefined;
    takeOver(placeholder, operation, client);
    group.members.push(placeholder);
    placeholder.onHold = context.leading && placeholder.pending.size > 0;
    group.onHold = placeholder.onHold;
    storeRecord(context, placeholder, "update");
    return placeholder;
  }
  const member = addSubscription(channel, group, operation, group.lastSent);
  group.members.push(member);
  bringOnline(member, client);
  storeRecord(context, member, "create");
  return member;
}

/** Removes a member. `remove` means an unsubscribe, which also deletes a durable group that has no other member. */
export function leave(
  context: Context,
  member: Subscription,
  client: Client | undefined,
  remove: boolean,
  now: Millis,
): void {
  const { channel } = member;
  const group = required(member.group, "the member's group");
  takeOffline(context, member, client);
  const place = group.members.indexOf(member);
  const last = group.members.pop()!;
  if (last !== member) group.members[place] = last;
  group.onHold = group.members.some((each) => each.onHold);
  const isLast = group.members.length === 0;
  const isKept = member.isDurable && !remove;
  context.debug(() => {
    const turn = isKept ? "Suspended" : "Removed";
    return subscriptionLine(isLast ? turn : "Removed member from", member);
  });
  if (!isLast) {
    reassign(context, group, member, now);
    channel.subscriptions.delete(member.id);
    storeRecord(context, member, "forget");
    context.askMore(channel);
  } else if (isKept) {
    member.formerClientId = member.clientId;
    member.clientId = "";
    member.lastSent = group.lastSent;
    group.placeholder = member;
    storeRecord(context, member, "update");
  } else {
    channel.groups.delete(group.name);
    channel.subscriptions.delete(member.id);
    storeRecord(context, member, "forget");
  }
}

/** Reassigns a former member's pending messages to the remaining members, for prompt redelivery. */
function reassign(context: Context, group: QueueGroup, former: Subscription, now: Millis): void {
  group.formerIds.push(former.id);
  if (group.formerIds.length > FORMER_MAX) group.formerIds.shift();
  const remaining = byId(group.members);
  const shares = new Map<Subscription, Sequence[]>();
  for (const sequence of pendingInOrder(former)) {
    const successor = successorFor(remaining, sequence);
    if (successor.pending.has(sequence)) continue;
    let share = shares.get(successor);
    if (share === undefined) shares.set(successor, share = []);
    share.push(sequence);
    setDeadline(successor, sequence, context.leading ? now + TRANSFER_DELAY : REASSIGNED);
    if (former.unsent.has(sequence) && successor.consumer === undefined) successor.unsent.add(sequence);
    if (sequence > successor.lastSent) successor.lastSent = sequence;
  }
  for (const [successor, sequences] of shares) {
    context.emit({ kind: "sent", subscription: successor, sequences });
    armAtMost(context, successor, now + TRANSFER_DELAY);
  }
  // Followers reassign too. This report makes them release the former member's messages, except those that the leader
  // reports as sent again.
  if (context.leading) { for (const sequence of former.pending.keys()) context.acked(former, sequence); }
  former.pending.clear();
  const highest = remaining.reduce((most, successor) => Math.max(most, successor.lastSent), 0);
  if (highest < group.lastSent) {
    remaining[0]!.lastSent = group.lastSent;
    storeRecord(context, remaining[0]!, "update");
  }
}

function byId(members: readonly Subscription[]): Subscription[] {
  return [...members].sort((a, b) => a.id - b.id);
}

function successorFor(remaining: readonly Subscription[], sequence: Sequence): Subscription {
  return remaining[sequence % remaining.length]!;
}

/**
 * Follower: records that `sequences` were sent to `member`, or to a former member if it is `undefined`. A message is
 * pending for only one member. Those in `done` only advance the group's position, because another member may hold them
 * by now.
 */
export function learnSent(
  group: QueueGroup,
  member: Subscription | undefined,
  sequences: readonly Sequence[],
  done: readonly Sequence[],
): void {
  const remaining = member === undefined ? byId(group.members) : [];
  for (const sequence of sequences) {
    if (sequence > group.lastSent) group.lastSent = sequence;
    if (done.includes(sequence)) continue;
    const holder = member ?? group.placeholder ?? successorFor(remaining, sequence);
    for (const each of group.members) if (each !== holder) each.pending.delete(sequence);
    holder.pending.set(sequence, member === undefined ? REASSIGNED : 0);
    if (sequence > holder.lastSent) holder.lastSent = sequence;
  }
}

/** Follower: releases the messages that a former member acknowledged, except those sent to another member since. */
export function learnFormerAcknowledged(group: QueueGroup, sequences: readonly Sequence[]): void {
  const holders = group.placeholder === undefined ? group.members : [group.placeholder];
  for (const sequence of sequences) {
    for (const each of holders) if (each.pending.get(sequence) === REASSIGNED) each.pending.delete(sequence);
  }
}

/** The member that has `sequence` pending. */
export function holderOf(group: QueueGroup, sequence: Sequence): Subscription | undefined {
  for (const member of group.members) if (member.pending.has(sequence)) return member;
  return undefined;
}

/**
 * Picks the member for a new message: the least loaded one that is not full, and the first on a tie. A member whose
 * client misses heartbeats is the last resort. Returns `undefined` if all are full. `floor` is a lower bound of the
 * eligible members' loads, so the search stops at the first member that has it.
 */
export function chooseForNew(group: QueueGroup, floor = 0): Subscription | undefined {
  const { members } = group;
  let best = -1;
  for (let i = 0; i < members.length; i++) {
    const member = members[i]!;
    if (!member.initialised || isFull(member)) continue;
    if (best < 0 || isBetter(member, members[best]!)) best = i;
    if (loadOf(member) <= floor && !member.suspect) break;
  }
  return best < 0 ? undefined : takeTurn(members, best);
}

/**
 * Picks the member for a redelivery, as for a new message. If none qualifies, it picks the first even if it is full.
 */
export function chooseForRedelivery(group: QueueGroup): Subscription | undefined {
  const { members } = group;
  let best = -1;
  let head = -1;
  for (let i = 0; i < members.length; i++) {
    const member = members[i]!;
    if (!member.initialised || isUnwanted(member)) continue;
    if (head < 0) head = i;
    if (isFull(member) || member.suspect) continue;
    if (best < 0 || isBetter(member, members[best]!)) best = i;
  }
  if (best < 0) best = head;
  return best < 0 ? undefined : takeTurn(members, best);
}

function isBetter(member: Subscription, than: Subscription): boolean {
  if (member.suspect !== than.suspect) return than.suspect;
  return loadOf(member) < loadOf(than);
}

/**
 * Returns the load by which members are compared. Fresh acks do not reduce it yet: the acks of a client that also
 * publishes are read together with its messages, before those of other clients, so it would get the most messages.
 */
export function loadOf(member: Subscription): number {
  return member.pending.size + member.freshAcks + (member.consumer?.dispatch.quota ?? 0);
}

/** Moves the head to the tail when it was chosen. */
function takeTurn(members: Subscription[], i: number): Subscription {
  const chosen = members[i]!;
  if (i === 0 && members.length > 1) {
    // For short lists this loop is much faster than the built-in array methods.
    for (let j = 1; j < members.length; j++) members[j - 1] = members[j]!;
    members[members.length - 1] = chosen;
  }
  return chosen;
}

/** Asks the store to write or delete `subscription`'s record. */
export function storeRecord(context: Context, subscription: Subscription, how: "create" | "update" | "forget"): void {
  const channel = subscription.channel.name;
  context.emit({ kind: "store subscription", how, channel, state: recordOf(subscription) });
}
