/** Leader-only state: it is rebuilt when this server becomes leader, and discarded when it steps down. */
import type { DeliveryFact } from "../protocol/operations.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  type Channel,
  type ClockReading,
  type Consumer,
  type Context,
  DispatchState,
  forgetLeadership,
  isCounted,
  isExhausted,
  keepDelivered,
  ordersByKey,
  pendingInOrder,
  type QueueGroup,
  recordRedeliveries,
  repeatsOf,
  repeatsOfPending,
  repeatWait,
  setDeadline,
  type State,
  storedDeadlines,
  type Subscription,
} from "./core/mod.ts";
import { startIdling } from "./streams/mod.ts";
import {
  armHeartbeat,
  learnFormerAcknowledged,
  learnSent,
  overdue as expire,
  REASSIGNED,
  redeliver,
  storeRecord,
} from "./stan/mod.ts";
import { numberPending, releaseAllRemoved, resumeKeyOrder } from "./consumers/mod.ts";

/** Returns a message's timestamp, or 0n if the message was removed. */
export type TimestampOf = (channel: string, sequence: Sequence) => Nanos;

/** The inputs for becoming leader. */
export interface Beginning {
  readonly now: Millis;
  readonly wall: Nanos;
  readonly timestampOf: TimestampOf;
  /** Whether the previous leader's last deliveries may have been lost. */
  readonly unfinished: boolean;
}

/** Becomes leader: subscribes to the ack inboxes, redelivers overdue messages, then delivers new ones. */
export function lead(context: Context, { now, wall, timestampOf, unfinished }: Beginning): void {
  context.leading = true;
  const { state, settings } = context;
  for (const channel of state.channels.values()) {
    prepareChannel(context, channel, now);
    for (const subscription of channel.byAckInbox.values()) context.emit({ kind: "listen", subscription });
  }
  for (const messages of context.recentPublishes.all(now)) context.emit({ kind: "acknowledge", messages });
  for (const client of state.clients.values()) {
    client.missedHeartbeats = 0;
    client.awaitingHeartbeat = false;
    armHeartbeat(context, client, now + settings.heartbeatInterval);
  }
  for (const channel of state.channels.values()) {
    // Subscriptions of one channel often wait for the same messages: each is looked up once.
    const known = new Map<Sequence, Millis | undefined>();
    const storedAt = (sequence: Sequence) => {
      if (known.has(sequence)) return known.get(sequence);
      const timestamp = timestampOf(channel.name, sequence);
      const at = timestamp === 0n ? undefined : now - millisFromNanos(wall - timestamp);
      known.set(sequence, at);
      return at;
    };
    for (const subscription of channel.byAckInbox.values()) {
      rebuildDeadlines(context, subscription, now, storedAt, unfinished);
    }
    for (const consumer of channel.consumers.values()) resumeAckWaits(context, consumer, { now, wall }, storedAt);
    startIdling(context, channel, now);
    if (channel.byAckInbox.size > 0) context.askMore(channel);
  }
}

function prepareChannel(context: Context, channel: Channel, now: Millis): void {
  channel.lastActivity = now;
  channel.deleting = false;
  channel.moreAsked = false;
  channel.first = channel.expiredBefore;
  for (const subscription of channel.subscriptions.values()) forgetLeadership(subscription);
  for (const group of channel.groups.values()) {
    forgetGroup(channel, group);
    group.members.sort((a, b) => a.id - b.id);
  }
  for (const consumer of channel.consumers.values()) prepareConsumer(context, consumer);
  for (const subscription of channel.byAckInbox.values()) {
    subscription.initialised = true;
    if (context.settings.flagUncertain === true) subscription.uncertainUpTo = channel.last;
  }
}

/** Resets a group's leader-only state. Redelivery counts are kept if they are replicated. */
function forgetGroup({ limits }: Channel, group: QueueGroup): void {
  group.onHold = false;
  if (group.consumer === undefined && limits.maxDeliver === undefined) group.redeliveries.clear();
}

function prepareConsumer(context: Context, consumer: Consumer): void {
  const { sub, delivered } = consumer;
  sub.initialised = true;
  consumer.dispatch = new DispatchState(sub.pending);
  consumer.dispatch.takeover = { last: sub.channel.last, delivered };
  releaseAllRemoved(context, consumer);
  numberPending(consumer);
  keepDelivered(context, consumer);
}

/**
 * A consumer's pending messages keep their deadlines: a follower has tracked them, and a standalone server has stored
 * them. Where neither holds, after a snapshot or in a store of an earlier release, the wait counts from the message's
 * timestamp.
 */
function resumeAckWaits(
  context: Context,
  consumer: Consumer,
  time: ClockReading,
  storedAt: (sequence: Sequence) => Millis | undefined,
): void {
  const { sub, sub: { pending }, storedAckState } = consumer;
  const { now } = time;
  const deadlines = storedDeadlines(consumer, time);
  const tracked = new Map(pending);
  const sequences = pendingInOrder(sub);
  pending.clear();
  for (const sequence of sequences) {
    // With ordering by key, a message is released only together with its key.
    const stored = storedAt(sequence) ?? (ordersByKey(consumer) ? now : undefined);
    if (stored === undefined) {
      context.acked(sub, sequence);
      continue;
    }
    const known = tracked.get(sequence)!;
    const sentAt = storedAckState === undefined ? Math.min(stored, now) : now;
    const estimate = known === REASSIGNED ? now : known > 0 ? known : sentAt + waitOf(sub, sequence);
    setDeadline(sub, sequence, deadlines.get(sequence) ?? estimate);
  }
  if (sub.channel.stream!.contents.knowsSequences) consumer.storedAckState = undefined;
  resumeKeyOrder(context, consumer);
  expire(context, sub, now);
}

/** The ack wait of a message's latest delivery. */
function waitOf(subscription: Subscription, sequence: Sequence): Millis {
  return repeatWait(subscription, repeatsOf(subscription).get(sequence) ?? 0, ackWait(subscription));
}

/**
 * A pending message is due one ack wait after it was stored, and overdue ones are redelivered now to the same
 * subscription. With `lost`, all are due immediately, so that no new message overtakes them. Group members have no
 * ordering guarantee and keep the normal wait.
 */
function rebuildDeadlines(
  context: Context,
  subscription: Subscription,
  now: Millis,
  storedAt: (sequence: Sequence) => Millis | undefined,
  lost: boolean,
): void {
  const { pending } = subscription;
  if (pending.size === 0) return;
  const isDue = lost && subscription.group === undefined;
  const sequences = pendingInOrder(subscription);
  const overdue: Sequence[] = [];
  let earliest = Infinity;
  const reassigned = new Set(sequences.filter((sequence) => pending.get(sequence) === REASSIGNED));
  pending.clear();
  for (const sequence of sequences) {
    const stored = storedAt(sequence);
    if (stored === undefined) {
      context.acked(subscription, sequence);
      continue;
    }
    // A deadline is at most one ack wait from now, because the clock that stamped the message may have been ahead.
    const isLast = isCounted(subscription) && isExhausted(subscription, sequence);
    // The last allowed delivery gets another full ack wait.
    const deadline = isLast
      ? now + ackWait(subscription)
      : isDue || reassigned.has(sequence)
      ? now
      : Math.min(stored, now) + ackWait(subscription);
    setDeadline(subscription, sequence, deadline);
    if (deadline <= now) overdue.push(sequence);
    else if (deadline < earliest) earliest = deadline;
  }
  if (overdue.length > 0) {
    redeliver(context, subscription, overdue, now);
    for (const sequence of overdue) earliest = Math.min(earliest, pending.get(sequence)!);
  }
  if (pending.size > 0) armAtMost(context, subscription, earliest);
}

/** Steps down. It emits no effects, because a passive server has no timers and no NATS subscriptions. */
export function follow(context: Context): void {
  context.leading = false;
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
    for (const consumer of channel.consumers.values()) {
      consumer.numbers.clear();
      consumer.dispatch = new DispatchState(consumer.sub.pending);
    }
  }
}

/**
 * Follower: applies the leader's delivery reports. Reports about former group members come last, their acks before
 * their deliveries. The reason is that one report can move a message to a former member and take it from its previous
 * holder, which may have left too; the message must be reassigned after that.
 */
export function learn(context: Context, facts: readonly DeliveryFact[], now: Millis): void {
  const ofFormer: [Channel, DeliveryFact][] = [];
  for (const fact of facts) {
    const channel = context.state.channels.get(fact.channel);
    if (channel === undefined || channel.incarnation !== fact.incarnation) continue;
    const subscription = channel.subscriptions.get(fact.subscriptionId);
    if (subscription === undefined) ofFormer.push([channel, fact]);
    else if (subscription.consumer === undefined) learnOf(subscription, fact);
    else learnOfConsumer(subscription, fact, now);
  }
  for (const [channel, fact] of ofFormer) {
    for (const group of groupsLeftBy(channel, fact)) learnFormerAcknowledged(group, fact.acknowledged);
  }
  for (const [channel, fact] of ofFormer) {
    for (const group of groupsLeftBy(channel, fact)) learnSent(group, undefined, fact.sent, fact.acknowledged);
  }
}

/** A follower starts an ack wait when it learns of a delivery, so that it redelivers nothing early once it leads. */
function learnOfConsumer(sub: Subscription, fact: DeliveryFact, now: Millis): void {
  const { pending } = sub;
  const isRestated = fact.complete !== undefined;
  const before = isRestated ? fact.sent.map((sequence) => pending.get(sequence) ?? 0) : [];
  const start = (sequence: Sequence, known = 0) => {
    if (pending.has(sequence)) pending.set(sequence, known > 0 ? known : now + waitOf(sub, sequence));
  };
  learnOf(sub, fact);
  fact.sent.forEach((sequence, i) => start(sequence, before[i]));
  if (!isRestated) fact.redeliveries?.forEach((sequence, i) => i % 2 === 0 && start(sequence));
}

function learnOf(subscription: Subscription, fact: DeliveryFact): void {
  if (isCounted(subscription)) learnRepeated(subscription, fact);
  if (fact.complete !== undefined) return learnAll(subscription, fact.sent, fact.complete.lastSent);
  const { pending, group } = subscription;
  if (group !== undefined) learnSent(group, subscription, fact.sent, fact.acknowledged);
  else {
    for (const sequence of fact.sent) {
      pending.set(sequence, 0);
      if (sequence > subscription.lastSent) subscription.lastSent = sequence;
    }
  }
  for (const sequence of fact.acknowledged) pending.delete(sequence);
}

function learnRepeated(subscription: Subscription, fact: DeliveryFact): void {
  const { group } = subscription;
  const { redeliveries = [], delivered = 0, acknowledged } = fact;
  const repeats = repeatsOf(subscription);
  if (group?.consumer !== undefined && delivered > 0) group.consumer.delivered = delivered;
  const isAll = group === undefined || fact.subscriptionId === group.consumer?.sub.id;
  if (fact.complete !== undefined && isAll) repeats.clear();
  for (let i = 0; i < redeliveries.length; i += 2) {
    recordRedeliveries(subscription, redeliveries[i]!, redeliveries[i + 1]!);
  }
  // In a group it may just have gone to another member: there the count itself says when it ends.
  if (group === undefined || group.members.length < 2) {
    for (const sequence of acknowledged) {
      repeats.delete(sequence);
    }
  }
}

/** A new leader's complete report replaces the local delivery state. */
function learnAll(subscription: Subscription, sent: readonly Sequence[], lastSent: Sequence): void {
  subscription.pending.clear();
  for (const sequence of sent) subscription.pending.set(sequence, 0);
  subscription.lastSent = lastSent;
  if (subscription.group !== undefined) subscription.group.lastSent = lastSent;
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

/** Returns the complete delivery state, for replicas whose own may differ. */
export function statement(state: State): DeliveryFact[] {
  const facts: DeliveryFact[] = [];
  for (const channel of state.channels.values()) {
    for (const subscription of channel.subscriptions.values()) {
      facts.push({
        channel: channel.name,
        incarnation: channel.incarnation,
        subscriptionId: subscription.id,
        sent: pendingInOrder(subscription),
        acknowledged: [],
        complete: { lastSent: subscription.group?.lastSent ?? subscription.lastSent },
        ...repeatedBy(subscription),
      });
    }
  }
  return facts;
}

/** Returns the replicated redelivery counts. A consumer's subscription reports them for its whole group. */
function repeatedBy(subscription: Subscription): Pick<DeliveryFact, "redeliveries" | "delivered"> {
  const { consumer, group } = subscription;
  if (consumer !== undefined) {
    return { redeliveries: [...consumer.group.redeliveries].flat(), delivered: consumer.delivered };
  }
  const redeliveries = group?.consumer === undefined ? repeatsOfPending(subscription) : [];
  return redeliveries.length === 0 ? {} : { redeliveries };
}

/** Returns the groups of which the fact's subscription is a former member. */
function groupsLeftBy(channel: Channel, { subscriptionId }: DeliveryFact): QueueGroup[] {
  return [...channel.groups.values()].filter((group) => group.formerIds.includes(subscriptionId));
}
