/** Replicates the delivery state: what a new leader states, and how a follower applies the leader's reports. */
import type { DeliveryFact } from "../protocol/operations/operations.ts";
import { StepBudget } from "../protocol/steps.ts";
import type { Millis, Sequence } from "../protocol/units.ts";
import {
  type Channel,
  type Context,
  isCounted,
  pendingInOrder,
  type QueueGroup,
  recordRedeliveries,
  repeatsOf,
  repeatsOfPending,
  type State,
  type Subscription,
  waitOfLatest,
} from "./core/mod.ts";
import { learnFormerAcknowledged, learnSent, REASSIGNED } from "./delivery/mod.ts";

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
  const start = (sequence: Sequence) => {
    if (pending.has(sequence)) pending.set(sequence, now + waitOfLatest(sub, sequence));
  };
  learnOf(sub, fact);
  if (sub.consumer !== undefined) learnUndeliverable(sub.consumer.dispatch.undeliverable, fact);
  if (fact.complete !== undefined) return pending.forEach((deadline, sequence) => deadline > 0 || start(sequence));
  fact.sent.forEach(start);
  fact.redeliveries?.forEach((sequence, i) => i % 2 === 0 && start(sequence));
}

function learnUndeliverable(known: Set<Sequence>, { complete, undeliverable = [] }: DeliveryFact): void {
  if (complete !== undefined && known.size > 0) known.clear();
  for (let i = 0; i < undeliverable.length; i += 2) {
    if (undeliverable[i + 1] === 0) known.delete(undeliverable[i]!);
    else known.add(undeliverable[i]!);
  }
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
  if (fact.complete !== undefined && isAll && repeats.size > 0) repeats.clear();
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

/** A new leader's complete report replaces the local delivery state. Messages that stay pending keep their deadlines. */
function learnAll(subscription: Subscription, sent: readonly Sequence[], lastSent: Sequence): void {
  const { pending } = subscription;
  if (!isUpToDate(pending, sent)) {
    const deadlines = sent.map((sequence) => Math.max(0, pending.get(sequence) ?? 0));
    pending.clear();
    sent.forEach((sequence, i) => pending.set(sequence, deadlines[i]!));
  }
  subscription.lastSent = lastSent;
  if (subscription.group !== undefined) subscription.group.lastSent = lastSent;
}

/** Whether exactly these messages are pending, in this order, and none awaits the report of its reassignment. */
function isUpToDate(pending: ReadonlyMap<Sequence, Millis>, sent: readonly Sequence[]): boolean {
  if (pending.size !== sent.length) return false;
  let matched = 0;
  pending.forEach((deadline, sequence) => sequence === sent[matched] && deadline !== REASSIGNED && matched++);
  return matched === sent.length;
}

/**
 * Yields the complete delivery state, for replicas whose own may differ. Each part is the work of one step, and has whole
 * subscriptions: a follower that received only some of a subscription's pending messages would lose the others.
 */
export function* statement(state: State): Generator<DeliveryFact[], void, void> {
  const budget = new StepBudget();
  let facts: DeliveryFact[] = [];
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
      const undeliverable = subscription.consumer?.dispatch.undeliverable.size ?? 0;
      if (!budget.spend(1 + subscription.pending.size + undeliverable)) continue;
      yield facts;
      facts = [];
    }
  }
  if (facts.length > 0) yield facts;
}

/** Returns the replicated redelivery counts. A consumer's subscription reports them for its whole group. */
function repeatedBy(subscription: Subscription): Pick<DeliveryFact, "redeliveries" | "delivered" | "undeliverable"> {
  const { consumer, group } = subscription;
  if (consumer !== undefined) {
    const counts = { redeliveries: [...consumer.group.redeliveries].flat(), delivered: consumer.delivered };
    const { undeliverable } = consumer.dispatch;
    return undeliverable.size === 0
      ? counts
      : { ...counts, undeliverable: [...undeliverable].flatMap((each) => [each, 1]) };
  }
  const redeliveries = group?.consumer === undefined ? repeatsOfPending(subscription) : [];
  return redeliveries.length === 0 ? {} : { redeliveries };
}

/** Returns the groups of which the fact's subscription is a former member. */
function groupsLeftBy(channel: Channel, { subscriptionId }: DeliveryFact): QueueGroup[] {
  return [...channel.groups.values()].filter((group) => group.formerIds.includes(subscriptionId));
}
