/**
 * First deliveries and acks. This is the hot path: a plain subscription gets a run of messages in one effect, at the
 * cost of one map entry per message.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  type Channel,
  type Consumer,
  consumerIndexOf,
  type Context,
  DELIVERY_BATCH,
  FIRST_RETRY,
  freeSlots,
  indexedSelectionOf,
  indexOf,
  isFull,
  isIndexed,
  isShared,
  keepDelivered,
  type QueueGroup,
  recordDeadline,
  setUndeliverable,
  type Subscription,
} from "../core/mod.ts";
import { askIfCapacity, forgetRedeliveries, proposeAck, release } from "./pending.ts";
import { chooseForNew, holderOf, loadOf } from "./queue_group.ts";
import { hasExhausted } from "../retention/mod.ts";

/** One round requests dispatch passes for this many consumers. */
const ARRIVALS_AT_ONCE = 500;
/** A round gives a subscription this many messages even if the allowance is used up. */
const BATCH_MIN = 4;

/** Runs one delivery round on a channel: plain subscriptions and durables first, then groups. */
export function deliver(context: Context, channel: Channel, now: Millis): void {
  channel.moreAsked = false;
  if (isIndexed(channel)) return dispatchArrivals(context, channel);
  if (!context.leading) return;
  const share = Math.floor(context.deliveryAllowance / Math.max(1, channel.subscriptions.size));
  const batch = Math.min(DELIVERY_BATCH, Math.max(BATCH_MIN, share));
  let more = false;
  for (const subscription of channel.subscriptions.values()) {
    if (subscription.group === undefined && deliverTo(context, subscription, batch, now)) more = true;
  }
  for (const group of channel.groups.values()) {
    if (deliverToGroup(context, channel, group, batch, now)) more = true;
  }
  if (more) context.askMore(channel);
}

/** An indexed stream has only JetStream consumers. */
function dispatchArrivals(context: Context, channel: Channel): void {
  const index = consumerIndexOf(channel);
  if (index === undefined) return;
  const consumers = index.takeArrivals(channel.last, ARRIVALS_AT_ONCE);
  for (const consumer of consumers) askDispatchIfWanted(context, consumer);
  if (consumers.length === ARRIVALS_AT_ONCE && index.hasArrivals(channel.last)) context.askMore(channel);
}

/** Whether the subscription is confirmed to its client and not on hold. */
function isReady(subscription: Subscription): boolean {
  return subscription.initialised && !subscription.onHold;
}

/**
 * Runs one round for a subscription, and returns whether it could take more immediately. Unsent messages come first in
 * the same effect, which stops at the first failure, so no newer message overtakes them.
 */
function deliverTo(context: Context, subscription: Subscription, batch: number, now: Millis): boolean {
  if (!isReady(subscription)) return false;
  const retries = subscription.unsent.size > 0;
  if (retries && now < subscription.retryAt) return false;
  const { channel, pending } = subscription;
  const from = Math.max(subscription.lastSent + 1, channel.first);
  const capacity = Math.min(freeSlots(subscription), batch);
  const to = Math.min(channel.last, from + capacity - 1);
  if (to < from && !retries) return false;
  const count = Math.max(to - from + 1, 0);
  const sequences = new Array<Sequence>(count);
  const deadline = now + ackWait(subscription);
  for (let i = 0, sequence = from; i < count; i++, sequence++) {
    sequences[i] = sequence;
    pending.set(sequence, deadline);
  }
  if (count > 0) {
    subscription.missed += from - subscription.lastSent - 1;
    subscription.lastSent = to;
  }
  if (retries) {
    send(context, subscription, sequences, takeUnsent(subscription, deadline).concat(sequences), deadline);
    armAtMost(context, subscription, now + subscription.retryAfter);
    return false;
  }
  send(context, subscription, sequences, sequences, deadline);
  return to < channel.last && !isFull(subscription);
}

/** Removes and returns the unsent messages in ascending order, and gives them the new ack deadline. */
function takeUnsent(subscription: Subscription, deadline: Millis): Sequence[] {
  const sequences = [...subscription.unsent].sort((a, b) => a - b);
  subscription.unsent.clear();
  for (const sequence of sequences) subscription.pending.set(sequence, deadline);
  return sequences;
}

/** Emits first deliveries, which must already be in `pending`. `fresh`: the messages not yet recorded as sent. */
function send(
  context: Context,
  subscription: Subscription,
  fresh: readonly Sequence[],
  sequences: readonly Sequence[],
  deadline: Millis,
): void {
  context.deliveryAllowance -= fresh.length;
  recordDeadline(subscription, deadline);
  if (fresh.length > 0) context.emit({ kind: "sent", subscription, sequences: fresh });
  emitFirst(context, subscription, sequences);
  armAtMost(context, subscription, deadline);
}

/** Emits first deliveries, and flags as redelivered those that a previous leader may have sent. */
function emitFirst(context: Context, subscription: Subscription, sequences: readonly Sequence[]): void {
  const { uncertainUpTo } = subscription;
  if (uncertainUpTo === 0 || sequences[0]! > uncertainUpTo) {
    context.emit({ kind: "deliver", subscription, sequences });
    return;
  }
  const certain = sequences.findIndex((sequence) => sequence > uncertainUpTo);
  const flagged = certain < 0 ? sequences : sequences.slice(0, certain);
  const counts = new Array<number>(flagged.length).fill(1);
  context.emit({ kind: "deliver", subscription, sequences: flagged, counts });
  if (certain >= 0) context.emit({ kind: "deliver", subscription, sequences: sequences.slice(certain) });
}

/** One round for a group: each message goes to the member whose turn it is, and each member gets one effect. */
function deliverToGroup(context: Context, channel: Channel, group: QueueGroup, batch: number, now: Millis): boolean {
  const { consumer } = group;
  if (consumer !== undefined && !isShared(consumer)) {
    if (group.lastSent < channel.last) askDispatchIfWanted(context, consumer);
    return false;
  }
  if (group.onHold || (consumer !== undefined && consumer.dispatch.quota > 0)) return false;
  const from = Math.max(group.lastSent + 1, channel.first);
  const to = Math.min(channel.last, from + Math.min(DELIVERY_BATCH, batch * group.members.length) - 1);
  const shares = new Map<Subscription, Sequence[]>();
  let sequence = from;
  let floor = 0;
  for (let turn = from; turn <= to; turn++) {
    const member = chooseForNew(group, floor);
    if (member === undefined) break;
    if (!member.suspect) floor = loadOf(member);
    // JetStream receivers are not assigned a message: they take theirs from the cursor, after the members.
    if (member.consumer !== undefined) {
      member.consumer.dispatch.quota++;
      continue;
    }
    member.pending.set(sequence, now + ackWait(member));
    const share = shares.get(member);
    if (share === undefined) shares.set(member, [sequence++]);
    else share.push(sequence++);
  }
  if (sequence > from) {
    group.missed += from - group.lastSent - 1;
    group.lastSent = sequence - 1;
    if (consumer !== undefined) keepDelivered(context, consumer);
  }
  for (const [member, sequences] of shares) {
    member.lastSent = sequences[sequences.length - 1]!;
    send(context, member, sequences, sequences, now + ackWait(member));
  }
  if (consumer !== undefined && consumer.dispatch.quota > 0) context.askDispatch(consumer);
  return sequence > from && sequence > to && to < channel.last;
}

/** An overflow group is always asked: a new message can be the one that admits a waiting request. */
function askDispatchIfWanted(context: Context, consumer: Consumer): void {
  if (!isFull(consumer.sub) || consumer.config.priority_policy === "overflow") context.askDispatch(consumer);
}

/** An ack arrived for `subscription`: it frees the message from whichever member of its group holds it. */
export function acknowledge(context: Context, subscription: Subscription, sequence: Sequence): void {
  const { group } = subscription;
  let holder: Subscription | undefined = subscription;
  if (!subscription.pending.has(sequence) && group !== undefined) holder = holderOf(group, sequence);
  subscription.retryAfter = FIRST_RETRY;
  const { consumer } = subscription;
  if (consumer !== undefined && consumer.dispatch.undeliverable.size > 0) {
    setUndeliverable(context, consumer, sequence, false);
  }
  if (holder === undefined) {
    // A late ack still completes a message that retention has kept after `max_deliver`.
    if (consumer !== undefined && hasExhausted(consumer, sequence) && isSelected(consumer, sequence)) {
      proposeAck(context, subscription, sequence);
    }
    return askIfCapacity(context, subscription);
  }
  forgetRedeliveries(context, holder, sequence);
  release(context, holder, sequence);
  proposeAck(context, holder, sequence);
}

function isSelected(consumer: Consumer, sequence: Sequence): boolean {
  const subject = indexOf(consumer.sub.channel.stream).subjectAt(sequence);
  return subject !== undefined && indexedSelectionOf(consumer).takes(sequence, subject);
}
