/**
 * Consumers attach JetStream clients to queue groups. All clients of a consumer together are one member of its group,
 * the consumer's subscription, which takes as many messages as they request. They therefore share the position, the
 * pending messages and the load balancing with the group's other members.
 */
import { Text } from "../../protocol/errors.ts";
import { ApiErrors, type ConsumerConfig, SECOND } from "../../protocol/jetstream/core.ts";
import type { DeleteConsumer, SetConsumer, Start } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import { runAtOnce, StepBudget, type Steps } from "../../protocol/steps.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { findLastMatch, oldestLastValue, SubjectPatterns } from "../contents/mod.ts";
import {
  type AckState,
  ackStateKey,
  ackWait,
  applyStoredNumbers,
  armAtMost,
  asStream,
  type Channel,
  type Consumer,
  consumerKey,
  type Context,
  deliveredKey,
  DispatchState,
  dropSelection,
  filtersOf,
  firstUndelivered,
  forgetCounts,
  isExhausted,
  isIndexed,
  ordersByKey,
  pendingInOrder,
  type QueueGroup,
  queueRedelivery,
  removesAcked,
  selectInAdvance,
  selectionOf,
  storeAckState,
  storeConsumer,
  type StreamChannel,
  type StreamSubscription,
  type Subscription,
  subscriptionOf,
} from "../core/mod.ts";
import { newGroup, proposeAck, storeRecord } from "../delivery/mod.ts";
import { positionBefore, shareDurable } from "../stan/mod.ts";
import { resumeKeyOrder } from "./key_dispatch.ts";
import { conflictInQueue, isCounted } from "./queue_conflicts.ts";
import { releaseAllRemoved } from "./removed_messages.ts";
import { beginAcks, followRetention, forgetAcks, unfinishedUpTo, withChangedInterest } from "../retention/mod.ts";
import { resumeUnfinished } from "./finished_messages.ts";

const DONE: Outcome = { kind: "done" };
/** The value for "no limit" in subscription records. */
const UNLIMITED = 2 ** 31 - 1;

/**
 * Returns the group name for a consumer that a JetStream client creates. STAN clients join a durable consumer by using
 * its name as both durable name and queue group.
 */
export function consumerGroup(consumer: string, isDurable: boolean): string {
  // No STAN client can name the group of an ephemeral consumer.
  return isDurable ? `${consumer}:${consumer}` : `:${consumer}`;
}

export function setConsumer(context: Context, operation: SetConsumer, now: Millis): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel?.stream === undefined) return refused(ApiErrors.streamNotFound.description);
  const config = JSON.parse(operation.config) as ConsumerConfig;
  const present = channel.consumers.get(operation.consumer);
  if (present !== undefined) {
    const isMoved = config.deliver_subject !== present.config.deliver_subject;
    reconfigure(context, present, config);
    if (isMoved && context.leading) redeliverPending(context, present, now);
    return DONE;
  }
  if (exceedsLimit(context, channel, channel.stream.config.max_consumers, config)) {
    return refused(ApiErrors.maximumConsumers.description);
  }
  const conflict = conflictInQueue(context, channel, operation, config);
  if (conflict !== undefined) return refused(conflict.description);
  let group = channel.groups.get(operation.group) ?? shareDurable(context, channel, operation.group);
  if (group?.consumer !== undefined) return refused(ApiErrors.consumerNameExists.description);
  if (group === undefined) {
    group = newGroup(operation.group, positionBefore(startIn(channel, operation.start, config), channel.last));
    channel.groups.set(group.name, group);
  }
  // The placeholder of an empty durable group becomes the consumer's subscription.
  const { placeholder } = group;
  const sub = placeholder ?? newConsumerSub(channel, group);
  const { consumer: name, created } = operation;
  const lastOnlyUpTo = isByLastOfSubjects(channel, config) ? channel.last : 0;
  const consumer = attachConsumer(channel, group, sub, { name, config, created, delivered: 0, lastOnlyUpTo });
  consumer.since = now;
  // Otherwise the next overlap check would look for this consumer among all.
  if (channel.stream.config.retention === "workqueue") selectionOf(consumer);
  else selectInAdvance(consumer);
  sub.initialised = context.leading;
  // As for a resumed member, the pending messages are redelivered first.
  if (context.leading) { for (const sequence of pendingInOrder(sub)) queueRedelivery(consumer, sequence, now); }
  storeRecord(context, sub, placeholder === undefined ? "create" : "update");
  // The position of an existing group is not the same on every replica.
  if (placeholder === undefined) beginAcks(context, consumer);
  else followRetention(context, channel);
  storeConsumer(context, consumer);
  storeAckState(context, consumer, { pending: [] });
  return DONE;
}

function exceedsLimit(context: Context, channel: Channel, limit: number, added: ConsumerConfig): boolean {
  if (limit <= 0 || channel.consumers.size < limit || !isCounted(context, channel, added)) return false;
  return [...channel.consumers.values()].filter(({ config }) => isCounted(context, channel, config)).length >= limit;
}

function reconfigure(context: Context, consumer: Consumer, config: ConsumerConfig): void {
  const { sub, dispatch } = consumer;
  const waitBefore = ackWait(sub);
  const changesFilters = filtersOf(config).join(" ") !== filtersOf(consumer.config).join(" ");
  const update = () => {
    sub.channel.directConsumers += directCount(config) - directCount(consumer.config);
    consumer.config = config;
    if (changesFilters) dropSelection(consumer);
    storeConsumer(context, consumer);
  };
  if (changesFilters) changeFilters(context, consumer, update);
  else update();
  selectInAdvance(consumer);
  if (changesFilters && dispatch.purgedUpTo > consumer.group.lastSent) {
    const next = firstUndelivered(sub.channel, consumer.group.lastSent, sub.channel.expiredBefore, consumer);
    dispatch.purgedUpTo = Math.min(dispatch.purgedUpTo, (next ?? Infinity) - 1);
  }
  configureSub(sub, config);
  const shift = ackWait(sub) - waitBefore;
  if (!context.leading || shift === 0) return;
  // The new ack wait also applies to the messages that are pending already.
  sub.pending.forEach((deadline, sequence) => {
    const isWaiting = dispatch.redeliveryQueue.has(sequence) || dispatch.keys?.unsent.has(sequence) === true;
    if (!isWaiting) sub.pending.set(sequence, deadline + shift);
  });
  dispatch.deadlines.shift(shift);
  if (sub.pending.size > 0) dispatch.ackState = "changed";
  armAtMost(context, sub, dispatch.deadlines.next);
}

/** The subscriber of the former deliver subject is gone, so its messages go to the new one before any later message. */
function redeliverPending(context: Context, consumer: Consumer, now: Millis): void {
  const { sub, config } = consumer;
  // With ack policy `flow_control`, the receiver resets the consumer. With ordering by key, a pending message may not be
  // ready to send.
  if (config.ack_policy === "flow_control" || ordersByKey(consumer)) return;
  for (const sequence of pendingInOrder(sub)) {
    if (!isExhausted(sub, sequence)) queueRedelivery(consumer, sequence, now);
  }
  context.askDispatch(consumer);
}

/** The new filters apply after the cursor, so an interest stream need not keep the earlier messages that they add. */
function changeFilters(context: Context, consumer: Consumer, update: () => void): void {
  const { sub, sub: { channel }, group } = consumer;
  const proposes = context.leading && channel.stream?.config.retention === "interest";
  const unfinished = () => proposes && removesAcked(channel) ? unfinishedUpTo(channel, consumer, group.lastSent) : [];
  const before = new Set(unfinished());
  withChangedInterest(context, consumer, update);
  // With ordering by key, such a message is delivered if it follows a pending one of its key.
  for (const sequence of ordersByKey(consumer) ? [] : unfinished()) {
    if (!before.has(sequence) && !sub.pending.has(sequence)) proposeAck(context, sub, sequence);
  }
}

function isByLastOfSubjects(channel: Channel, { deliver_policy: policy }: ConsumerConfig): boolean {
  return isIndexed(channel) && policy === "last_per_subject";
}

/** Resolves a "last" start position to the last message that matches the consumer's filters. */
function startIn(channel: StreamChannel, start: Start, config: ConsumerConfig): Start {
  const { index } = channel.stream;
  if (index === undefined || start.kind !== "last") return start;
  const filters = filtersOf(config);
  if (isByLastOfSubjects(channel, config)) {
    if (channel.stream.config.max_msgs_per_subject === 1) {
      return { kind: "sequence", sequence: index.first || channel.last + 1 };
    }
    const first = oldestLastValue(index, new SubjectPatterns(filters));
    return { kind: "sequence", sequence: first || (index.size === 0 ? channel.last + 1 : channel.last) };
  }
  const last = findLastMatch(index, new SubjectPatterns(filters));
  return { kind: "sequence", sequence: last || index.first || channel.last + 1 };
}

export function onStream(sub: Subscription): StreamSubscription {
  asStream(sub.channel);
  return sub as StreamSubscription;
}

/** Creates the subscription for a group's consumer. */
export function newConsumerSub(channel: Channel, group: QueueGroup): Subscription {
  const sub = subscriptionOf(channel, group, {
    id: ++channel.lastSubscriptionId,
    clientId: "",
    queueGroup: group.name,
    inbox: "",
    ackInbox: "",
    maxInFlight: 0,
    ackWaitInSecs: 0,
    durableName: "",
    lastSent: group.lastSent,
    isDurable: !group.name.startsWith(":"),
    isClosed: false,
  });
  channel.subscriptions.set(sub.id, sub);
  return sub;
}

/** Creates a consumer and makes the given group member its subscription. */
export function attachConsumer(
  channel: Channel,
  group: QueueGroup,
  sub: Subscription,
  { name, config, created, delivered, lastOnlyUpTo }: Pick<
    Consumer,
    "name" | "config" | "created" | "delivered" | "lastOnlyUpTo"
  >,
): Consumer {
  const consumer: Consumer = {
    name,
    group,
    sub: onStream(sub),
    config,
    created,
    delivered,
    storedDelivered: undefined,
    committedAcks: undefined,
    dispatch: new DispatchState(sub.pending),
    ackFloor: undefined,
    storedAckState: undefined,
    wasReset: false,
    numbers: new Map(),
    since: 0,
    begunAt: group.lastSent,
    lastOnlyUpTo,
    selection: undefined,
  };
  sub.consumer = group.consumer = consumer;
  sub.offline = false;
  if (group.placeholder === sub) group.placeholder = undefined;
  configureSub(sub, config);
  if (!group.members.includes(sub)) group.members.push(sub);
  channel.directConsumers += directCount(config) - directCount(channel.consumers.get(name)?.config);
  channel.consumers.set(name, consumer);
  return consumer;
}

function directCount(config: ConsumerConfig | undefined): number {
  return Number(config?.direct === true);
}

export function configureSub(sub: Subscription, config: ConsumerConfig): void {
  // With ack policy `flow_control`, the receiver detects a loss itself and resets the consumer.
  const usual = config.ack_policy === "flow_control" ? UNLIMITED * SECOND : 30 * SECOND;
  const { ack_wait: ackWait = usual, max_ack_pending: most = -1 } = config;
  // A backoff value may be 0, and a message would then be redelivered without any pause.
  sub.ackWaitInSecs = Math.max(0.001, ackWait / SECOND);
  sub.maxInFlight = most > 0 ? most : UNLIMITED;
}

/** Estimates the consumer sequences of the pending messages, assuming that each later message was delivered once. */
export function* numberPending(consumer: Consumer, budget = new StepBudget()): Steps {
  const { sub, group, delivered, numbers } = consumer;
  if (numbers.size > 0) numbers.clear();
  if (sub.pending.size === 0) return;
  // Such a consumer's pending messages may not have been sent.
  if (ordersByKey(consumer)) return applyStoredNumbers(consumer);
  const selection = selectionOf(consumer);
  yield* selection?.countInSteps(group.lastSent) ?? [];
  const countTo = (sequence: Sequence) => selection === undefined ? sequence : -selection.countAfter(sequence);
  const last = countTo(group.lastSent);
  for (const sequence of pendingInOrder(sub)) {
    numbers.set(sequence, Math.max(1, delivered - last + countTo(sequence)));
    if (budget.spend()) yield;
  }
  applyStoredNumbers(consumer);
}

/** Resumes the consumers of a stream whose index has been rebuilt. */
export function resumeConsumers(context: Context, channel: Channel): void {
  for (const consumer of channel.consumers.values()) {
    dropSelection(consumer);
    resumeUnfinished(context, consumer);
    runAtOnce(releaseAllRemoved(context, consumer));
    runAtOnce(numberPending(consumer));
    consumer.storedAckState = undefined;
    resumeKeyOrder(context, consumer);
    context.askDispatch(consumer);
  }
}

/** Restores a recovered group's consumer from its metadata records. `sub`: its recovered subscription. */
export function restoreConsumer(
  channel: Channel,
  group: QueueGroup,
  sub: Subscription,
  metadata: ReadonlyMap<string, string>,
): void {
  const { name, config, created, lastOnlyUpTo = 0 } = JSON.parse(metadata.get(consumerKey(group))!) as {
    name: string;
    config: ConsumerConfig;
    created: string;
    lastOnlyUpTo?: Sequence;
  };
  const [number = 0, at = 0] = (metadata.get(deliveredKey(group)) ?? "").split(" ").map(Number);
  const delivered = number + Math.max(0, group.lastSent - at);
  const known = { name, config, created: BigInt(created), delivered, lastOnlyUpTo };
  const consumer = attachConsumer(channel, group, sub, known);
  const ackState = metadata.get(ackStateKey(group));
  consumer.storedDelivered = { number, at };
  if (ackState !== undefined) consumer.storedAckState = JSON.parse(ackState) as AckState;
}

/** Returns the error text for a consumer whose group still has STAN members. */
export function consumerInUse({ name }: Pick<Consumer, "name">): string {
  return `consumer "${name}" is in use by streaming clients`;
}

export function deleteConsumer(context: Context, operation: DeleteConsumer): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel === undefined) return refused(Text.unknownChannel);
  const consumer = channel.consumers.get(operation.consumer);
  if (consumer === undefined) return refused(ApiErrors.consumerNotFound.description);
  const { group, sub } = consumer;
  if (group.members.length > 1) return refused(consumerInUse(consumer));
  withChangedInterest(context, consumer, () => {
    dropSelection(consumer);
    forgetAcks(context, consumer);
    forgetCounts(context, consumer);
    channel.consumers.delete(consumer.name);
    channel.directConsumers -= directCount(consumer.config);
    channel.groups.delete(group.name);
    channel.subscriptions.delete(sub.id);
    for (const key of [consumerKey(group), deliveredKey(group), ackStateKey(group)]) {
      context.emit({ kind: "metadata", channel: channel.name, key, text: undefined });
    }
    storeRecord(context, sub, "forget");
  });
  context.emit({ kind: "consumer deleted", consumer });
  return DONE;
}
