/**
 * Leader-only state: it is rebuilt in steps when this server becomes leader, and discarded when it steps down.
 *
 * Invariant: between two steps the replicated state is valid, so the promotion can be abandoned after any step.
 */
import { StepBudget, type Steps } from "../protocol/steps.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  type Channel,
  type ClockReading,
  type Consumer,
  type Context,
  DELIVERY_BATCH,
  forgetLeadership,
  isCounted,
  isExhausted,
  isIndexed,
  keepDelivered,
  pendingInOrder,
  type QueueGroup,
  setDeadline,
  setUndeliverable,
  storedDeadlines,
  type Subscription,
  waitOfLatest,
} from "./core/mod.ts";
import { startIdling } from "./streams/mod.ts";
import { overdue as expire, REASSIGNED, redeliver, storeRecord } from "./delivery/mod.ts";
import { armHeartbeat } from "./stan/mod.ts";
import { numberPending, releaseAllRemoved, resumeKeyOrder, resumeUnfinished } from "./consumers/mod.ts";

/** Returns a message's timestamp, or 0n if the message was removed. */
export type TimestampOf = (channel: string, sequence: Sequence) => Nanos;

/** The inputs for becoming leader. */
export interface Beginning extends ClockReading {
  readonly timestampOf: TimestampOf;
  /** Whether the previous leader's last deliveries may have been lost. */
  readonly unfinished: boolean;
}

interface Promotion extends Beginning {
  readonly context: Context;
  readonly budget: StepBudget;
}

/** Becomes leader: subscribes to the ack inboxes, and redelivers overdue messages. */
export function* lead(context: Context, beginning: Beginning): Steps {
  const { state, settings } = context;
  const { now } = beginning;
  const budget = new StepBudget();
  const promotion = { ...beginning, context, budget };
  context.leading = context.isPromoting = true;
  for (const channel of state.channels.values()) yield* prepareChannel(promotion, channel);
  for (const client of state.clients.values()) {
    client.missedHeartbeats = 0;
    client.awaitingHeartbeat = false;
    armHeartbeat(context, client, now + settings.heartbeatInterval);
    if (budget.spend()) yield;
  }
  for (const channel of state.channels.values()) yield* resumeChannel(promotion, channel);
  context.isPromoting = false;
}

/** Starts to deliver new messages. A channel's inactivity counts from now, because no client could use it before. */
export function beginServing(context: Context, now: Millis): void {
  for (const channel of context.state.channels.values()) {
    channel.lastActivity = now;
    startIdling(context, channel, now);
    if (channel.byAckInbox.size > 0) context.askMore(channel);
  }
}

function* prepareChannel({ context, budget }: Promotion, channel: Channel): Steps {
  channel.deleting = false;
  channel.moreAsked = false;
  channel.first = channel.expiredBefore;
  for (const subscription of channel.subscriptions.values()) {
    forgetLeadership(subscription);
    // Every replica keeps the ack deadlines of a consumer.
    const { pending, consumer } = subscription;
    for (const sequence of consumer === undefined ? pending.keys() : []) {
      if (pending.get(sequence) !== REASSIGNED) pending.set(sequence, 0);
      if (budget.spend()) yield;
    }
    if (budget.spend()) yield;
  }
  for (const group of channel.groups.values()) {
    forgetGroup(channel, group);
    if (group.members.length > 1) group.members.sort((a, b) => a.id - b.id);
    if (budget.spend()) yield;
  }
  for (const consumer of channel.consumers.values()) {
    const { sub, delivered, dispatch } = consumer;
    sub.initialised = true;
    dispatch.reset();
    dispatch.takeover = { last: channel.last, delivered };
    yield* releaseAllRemoved(context, consumer, budget);
    yield* numberPending(consumer, budget);
    keepDelivered(context, consumer);
    if (budget.spend()) yield;
  }
  for (const subscription of channel.byAckInbox.values()) {
    subscription.initialised = true;
    if (context.settings.flagUncertain === true) subscription.uncertainUpTo = channel.last;
    context.emit({ kind: "listen", subscription });
    if (budget.spend()) yield;
  }
  if (budget.spend()) yield;
}

/** Resets a group's leader-only state. Redelivery counts are kept if they are replicated. */
function forgetGroup({ limits }: Channel, group: QueueGroup): void {
  group.onHold = false;
  if (group.consumer === undefined && limits.maxDeliver === undefined) group.redeliveries.clear();
}

function* resumeChannel(promotion: Promotion, channel: Channel): Steps {
  const { context, budget, now } = promotion;
  for (const subscription of channel.byAckInbox.values()) {
    if (subscription.pending.size > 0) yield* rebuildDeadlines(promotion, subscription);
    if (budget.spend()) yield;
  }
  for (const consumer of channel.consumers.values()) {
    if (consumer.sub.pending.size > 0) yield* resumeAckWaits(promotion, consumer);
    if (resumeUnfinished(context, consumer)) yield* numberPending(consumer, budget);
    if (consumer.dispatch.undeliverable.size > 0) yield* checkUndeliverable(promotion, consumer);
    if (consumer.sub.channel.stream.contents.knowsSequences) consumer.storedAckState = undefined;
    resumeKeyOrder(context, consumer);
    expire(context, consumer.sub, now);
    if (budget.spend(1 + consumer.sub.pending.size)) yield;
  }
  if (budget.spend()) yield;
}

/** A message will be delivered again if the record of its release or of the cursor was lost. */
function* checkUndeliverable({ context, budget }: Promotion, consumer: Consumer): Steps {
  const { dispatch, group, sub } = consumer;
  for (const sequence of dispatch.undeliverable) {
    if (sub.pending.has(sequence) || sequence > group.lastSent) setUndeliverable(context, consumer, sequence, false);
    if (budget.spend()) yield;
  }
}

/** Returns when a message was stored, in monotonic time; `undefined` if it was removed. */
function storedAt({ now, wall, timestampOf }: Beginning, { name }: Channel, sequence: Sequence): Millis | undefined {
  const timestamp = timestampOf(name, sequence);
  return timestamp === 0n ? undefined : now - millisFromNanos(wall - timestamp);
}

/**
 * A consumer's pending messages keep their deadlines: a follower has tracked them, and a standalone server has stored
 * them. Where neither holds, after a snapshot or in a store of an earlier release, the wait counts from the message's
 * timestamp.
 */
function* resumeAckWaits(promotion: Promotion, consumer: Consumer): Steps {
  const { context, budget, now } = promotion;
  const { sub, sub: { pending }, storedAckState } = consumer;
  const deadlines = storedDeadlines(consumer, promotion);
  for (const sequence of pendingInOrder(sub)) {
    if (budget.spend()) yield;
    const known = pending.get(sequence)!;
    // Inserting each message again leaves `pending` in ascending order.
    pending.delete(sequence);
    // An indexed stream says itself which messages are gone, and a key is released only together with its message.
    const stored = storedAt(promotion, sub.channel, sequence) ?? (isIndexed(sub.channel) ? now : undefined);
    if (stored === undefined) {
      context.acked(sub, sequence);
      continue;
    }
    const sentAt = storedAckState === undefined ? Math.min(stored, now) : now;
    const estimate = known === REASSIGNED ? now : known > 0 ? known : sentAt + waitOfLatest(sub, sequence);
    setDeadline(sub, sequence, deadlines.get(sequence) ?? estimate);
  }
}

/**
 * A pending message is due one ack wait after it was stored, and overdue ones are redelivered now to the same
 * subscription. If deliveries may have been lost, all are due immediately, so that no new message overtakes them. Group
 * members have no ordering guarantee and keep the normal wait.
 */
function* rebuildDeadlines(promotion: Promotion, subscription: Subscription): Steps {
  const { context, budget, now, unfinished } = promotion;
  const { pending } = subscription;
  const isDue = unfinished && subscription.group === undefined;
  const overdue: Sequence[] = [];
  let earliest = Infinity;
  for (const sequence of pendingInOrder(subscription)) {
    if (budget.spend()) yield;
    const stored = storedAt(promotion, subscription.channel, sequence);
    if (stored === undefined) {
      pending.delete(sequence);
      context.acked(subscription, sequence);
      continue;
    }
    // A deadline is at most one ack wait from now, because the clock that stamped the message may have been ahead.
    const isLast = isCounted(subscription) && isExhausted(subscription, sequence);
    // The last allowed delivery gets another full ack wait.
    const deadline = isLast
      ? now + ackWait(subscription)
      : isDue || pending.get(sequence) === REASSIGNED
      ? now
      : Math.min(stored, now) + ackWait(subscription);
    setDeadline(subscription, sequence, deadline);
    if (deadline <= now) overdue.push(sequence);
    else if (deadline < earliest) earliest = deadline;
  }
  for (let i = 0; i < overdue.length; i += DELIVERY_BATCH) {
    const batch = overdue.slice(i, i + DELIVERY_BATCH);
    redeliver(context, subscription, batch, now);
    for (const sequence of batch) earliest = Math.min(earliest, pending.get(sequence)!);
    if (budget.spend(batch.length)) yield;
  }
  if (pending.size > 0) armAtMost(context, subscription, earliest);
}

/**
 * Steps down. It emits no effects, because a passive server has no timers and no NATS subscriptions. It takes one step,
 * so it allocates nothing per subscription.
 */
export function follow(context: Context): void {
  context.leading = context.isPromoting = false;
  for (const client of context.state.clients.values()) {
    client.missedHeartbeats = 0;
    client.awaitingHeartbeat = false;
    client.pinged = false;
  }
  for (const channel of context.state.channels.values()) {
    channel.deleting = false;
    channel.moreAsked = false;
    for (const subscription of channel.subscriptions.values()) forgetLeadership(subscription);
    for (const group of channel.groups.values()) forgetGroup(channel, group);
    for (const { numbers, dispatch } of channel.consumers.values()) {
      if (numbers.size > 0) numbers.clear();
      dispatch.reset();
    }
  }
}

/** Leader: restores an offline durable's position and pending messages. */
export function restorePending(
  context: Context,
  subscription: Subscription,
  lastSent: Sequence,
  pending: readonly Sequence[],
): void {
  if (lastSent === 0) return;
  for (const sequence of pending) subscription.pending.set(sequence, 0);
  subscription.lastSent = lastSent;
  if (subscription.group !== undefined) subscription.group.lastSent = lastSent;
  storeRecord(context, subscription, "update");
  const isDone = !subscription.pending.has(lastSent);
  context.emit({ kind: "sent", subscription, sequences: isDone ? [...pending, lastSent] : pending });
  if (isDone) context.acked(subscription, lastSent);
}
