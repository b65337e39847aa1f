/** Writes one channel of a snapshot. Copying it is several times faster than encoding, and only that delays a change. */
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  type Channel,
  type Consumer,
  type QueueGroup,
  recordOf,
  repeatsOfPending,
  type RestoreMark,
  type Subscription,
} from "../core/mod.ts";
import { REASSIGNED } from "../delivery/mod.ts";
import { fieldOf, writeStream, type Writing } from "../streams/mod.ts";
import { CHANNELS_FIELD, ChannelSnapshot, type ConsumerSnapshot, STREAMS_FIELD } from "./format.ts";
import { encodeTimeMarks } from "../../protocol/elapsed_time.ts";
import { runsOfSet } from "../../protocol/operations/sequence_runs.ts";

/** This many pending messages cost as much as one subscription. */
const PENDING_PER_ITEM = 32;
const NONE: readonly number[] = [];

/** The channel must not change between the steps. */
export function* copyChannel(channel: Channel, first: Sequence): Steps<ChannelCopy> {
  const { name, incarnation, last, lastTimestamp, expiredBefore, lastSubscriptionId, stream, timeMarks } = channel;
  const budget = new StepBudget();
  const groups: GroupCopy[] = [], subscriptions: SubscriptionCopy[] = [];
  for (const group of channel.groups.values()) {
    groups.push(copyGroup(group));
    if (budget.spend()) yield;
  }
  for (const subscription of channel.subscriptions.values()) {
    subscriptions.push(copySubscription(subscription));
    if (budget.spend(1 + subscription.pending.size / PENDING_PER_ITEM)) yield;
  }
  const head = ChannelSnapshot.encode({ name, incarnation, last, lastTimestamp, expiredBefore, lastSubscriptionId });
  return {
    head,
    groups,
    subscriptions,
    first,
    stream: stream && writeStream(stream),
    mark: channel.restoreMark,
    timeMarks,
  };
}

export interface ChannelCopy {
  readonly head: Uint8Array;
  readonly groups: readonly GroupCopy[];
  readonly subscriptions: readonly SubscriptionCopy[];
  readonly first: Sequence;
  readonly stream: Writing | undefined;
  readonly mark: RestoreMark | undefined;
  readonly timeMarks: Channel["timeMarks"];
}

/** The fields are written in ascending order, so the bytes equal those of a single encoding. */
export function* encodeChannel(copy: ChannelCopy): Writing {
  const body = [copy.head];
  const numbers = new Map<QueueGroup | undefined, number>();
  for (const batch of batchesOf(copy.groups, () => 2)) {
    for (const { group } of batch) numbers.set(group, numbers.size + 1);
    body.push(ChannelSnapshot.encode({ groups: batch.map(groupSnapshot) }));
    yield;
  }
  for (const batch of batchesOf(copy.subscriptions, ({ pending }) => 1 + pending.length / PENDING_PER_ITEM)) {
    const subscriptions = batch.map((each) => subscriptionSnapshot(each, numbers.get(each.group) ?? 0));
    yield;
    body.push(ChannelSnapshot.encode({ subscriptions }));
    yield;
  }
  body.push(ChannelSnapshot.encode({ first: copy.first }));
  const stream = copy.stream === undefined ? [] : fieldOf(STREAMS_FIELD, yield* copy.stream);
  const mark = copy.mark === undefined ? [] : [ChannelSnapshot.encode({ restoreMarks: [copy.mark] })];
  if (copy.timeMarks.length > 0) mark.push(ChannelSnapshot.encode({ timeMarks: encodeTimeMarks(copy.timeMarks) }));
  return fieldOf(CHANNELS_FIELD, [...body, ...stream, ...mark]);
}

/** Divides the items into batches of one step each. */
function* batchesOf<Item>(items: readonly Item[], costOf: (item: Item) => number): Iterable<Item[]> {
  const budget = new StepBudget();
  for (let start = 0, end = 0; end < items.length;) {
    if (!budget.spend(costOf(items[end++]!)) && end < items.length) continue;
    yield items.slice(start, end);
    start = end;
  }
}

type GroupCopy = ReturnType<typeof copyGroup>;

function copyGroup(group: QueueGroup) {
  const { lastSent, formerIds, consumer } = group;
  const copiedIds = formerIds.length === 0 ? NONE : [...formerIds];
  return { group, lastSent, formerIds: copiedIds, consumer: consumer && copyConsumer(consumer) };
}

function groupSnapshot({ group: { name }, lastSent, formerIds, consumer }: GroupCopy) {
  const consumers = consumer === undefined ? [] : [consumerSnapshot(consumer)];
  return { name, lastSent, formerIds: [...formerIds], consumers };
}

/** An update replaces a consumer's configuration, so the reference suffices. */
function copyConsumer(consumer: Consumer) {
  const { name, config, created, sub, group, lastOnlyUpTo, delivered, committedAcks: acks } = consumer;
  const undeliverable = [...consumer.dispatch.undeliverable];
  const redeliveries = group.redeliveries.size === 0 ? undefined : [...group.redeliveries];
  const committedAcks = acks === undefined
    ? []
    : [{ upTo: acks.upTo, unacknowledged: runsOfSet(acks.unacknowledged), exhausted: runsOfSet(acks.exhausted) }];
  return { name, config, created, sub: sub.id, delivered, redeliveries, lastOnlyUpTo, committedAcks, undeliverable };
}

function consumerSnapshot(copy: ReturnType<typeof copyConsumer>): ConsumerSnapshot {
  const redeliveries = copy.redeliveries?.sort(([a], [b]) => a - b).flat() ?? [];
  copy.undeliverable.sort((a, b) => a - b);
  return { ...copy, config: JSON.stringify(copy.config), redeliveries };
}

type SubscriptionCopy = ReturnType<typeof copySubscription>;

function copySubscription(subscription: Subscription) {
  const { group, offline, pending } = subscription;
  const isEmpty = pending.size === 0;
  return {
    record: recordOf(subscription),
    group,
    offline,
    pending: isEmpty ? NONE : [...pending.keys()],
    /** The value of each pending message. */
    marks: isEmpty ? NONE : [...pending.values()],
    redeliveries: group?.consumer === undefined ? repeatsOfPending(subscription) : undefined,
  };
}

/** Omits a member's own position, which depends on the assignment history. Only the group's position matters. */
function subscriptionSnapshot(copy: SubscriptionCopy, group: number) {
  const { id, clientId, inbox, ackInbox, maxInFlight, ackWaitInSecs, durableName, lastSent, isDurable } = copy.record;
  const ascending = (a: Sequence, b: Sequence) => a - b;
  return {
    id,
    clientId,
    group,
    inbox,
    ackInbox,
    maxInFlight,
    ackWaitInSecs,
    durableName,
    lastSent: copy.group === undefined ? lastSent : 0,
    isDurable,
    offline: copy.offline,
    pending: copy.pending.toSorted(ascending),
    reassigned: copy.pending.filter((_, i) => copy.marks[i] === REASSIGNED).sort(ascending),
    redeliveries: copy.redeliveries ?? [],
  };
}
