/**
 * Invariant: once an operation has its outcome, a message that it removed is not ack-pending, so it does not count against
 * `max_ack_pending`. Only the leader releases such messages; followers learn of that like of any ack.
 */
import type { Operation } from "../../protocol/operations/operations.ts";
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import { covers } from "../../protocol/subjects/subjects.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  allConsumersOf,
  awaitsKeys,
  type Consumer,
  consumerIndexOf,
  type Context,
  filtersOf,
  isShared,
  keepDelivered,
  misses,
  pinAckFloor,
  type Rollup,
  setUndeliverable,
  type StreamChannel,
} from "../core/mod.ts";
import { forgetRedeliveries, release, storeRecord } from "../delivery/mod.ts";

/** The records of this many cursors take about a millisecond. */
const CURSORS_AT_ONCE = 100;
const RELEASED_AT_ONCE = 500;

/** Brings the consumers of a stream up to date with an operation that has just been applied. */
export function releaseRemoved(context: Context, operation: Operation): void {
  const channel = "channel" in operation ? context.state.channels.get(operation.channel) : undefined;
  if (channel?.stream === undefined) return;
  const { stream, consumers } = channel;
  const deleted = operation.kind === "delete message" ? operation.sequence : undefined;
  const purged = purgeFilterOf(operation);
  if (purged !== undefined) {
    context.cursorMoves = skipPurged(context, channel, purged);
    moveSomeCursors(context);
  }
  for (const rollup of context.appliedRollups.length > 0 ? context.appliedRollups.splice(0) : []) {
    reportRollup(channel, rollup);
  }
  if (stream.index !== undefined) return releaseSome(context, channel);
  const first = stream.contents.isComplete ? stream.contents.first || channel.last + 1 : channel.expiredBefore;
  for (const consumer of consumers.values()) {
    releaseBefore(context, consumer, first);
    if (deleted !== undefined && !stream.contents.retains(deleted)) evict(context, consumer, deleted);
  }
}

/** Releases pending messages that have left an indexed stream. If they are many, the rest is deferred. */
export function releaseSome(context: Context, channel: StreamChannel): void {
  const removals = consumerIndexOf(channel)?.takeRemovals(RELEASED_AT_ONCE) ?? [];
  for (const [consumer, sequence] of removals) {
    if (channel.consumers.get(consumer.name) === consumer && !channel.stream.contents.retains(sequence)) {
      evict(context, consumer, sequence);
    }
  }
  if (removals.length === RELEASED_AT_ONCE) context.unreleased.add(channel);
}

/** Returns the filter of an operation that moves the cursors of a stream's consumers. */
export function purgeFilterOf(operation: Operation): string | undefined {
  if (operation.kind === "purge") return operation.filter;
  return operation.kind === "expire" && operation.byOperator === true ? ">" : undefined;
}

/** Takes the next step of the last purge's {@link skipPurged}. */
export function moveSomeCursors(context: Context): void {
  if (context.cursorMoves?.next().done === true) context.cursorMoves = undefined;
}

/**
 * A purge moves the cursors of the consumers that it concerns past the purged messages, as clients expect. No operation
 * is applied between the steps, so all replicas compute the same positions. Dispatch skips purged messages meanwhile, and
 * also after a crash before the last step; the purge has not been acknowledged then.
 */
function* skipPurged(context: Context, channel: StreamChannel, filter: string): Steps {
  const { contents } = channel.stream;
  let firstOfFilter: Sequence | undefined;
  let visited = 0;
  for (const consumer of channel.consumers.values()) {
    if (++visited % CURSORS_AT_ONCE === 0) yield;
    const { group, sub } = consumer;
    // The filters make no difference if the purge has covered all subjects.
    const own = filter === ">" ? [] : filtersOf(consumer.config);
    const isConcerned = own.length === 0 || own.some((each) => covers(filter, each) || covers(each, filter));
    if (isShared(consumer) || !isConcerned) continue;
    const isCovered = own.length > 0 && own.every((each) => covers(filter, each));
    const next = isCovered ? firstOfFilter ??= contents.firstOf(filter, 0) || channel.last + 1 : channel.expiredBefore;
    reportPurged(consumer, next);
    // Unlike other removals of messages that have reached `max_deliver`, this one does not count as an ack.
    for (const sequence of consumer.dispatch.undeliverable) {
      if (!contents.has(sequence) && sequence < next) setUndeliverable(context, consumer, sequence, false);
    }
    if (next - 1 <= group.lastSent) continue;
    group.lastSent = sub.lastSent = next - 1;
    storeRecord(context, sub, "update");
    keepDelivered(context, consumer);
  }
}

/** A rollup changes only the reported positions, which saves a record per consumer. Dispatch skips what is removed. */
function reportRollup(channel: StreamChannel, { subject, sequence, first }: Rollup): void {
  const name = subject && decodeText(subject.bytes, subject.start, subject.end);
  const report = (consumer: Consumer) => {
    const own = filtersOf(consumer.config);
    const isCovered = own.length > 0 && own.every((each) => each === name);
    reportPurged(consumer, isCovered ? sequence : first);
  };
  if (subject === undefined) channel.consumers.forEach(report);
  else allConsumersOf(channel).forEach(subject, report);
}

/** `next`: the first sequence that may still hold a message for the consumer. */
function reportPurged({ dispatch }: Consumer, next: Sequence): void {
  dispatch.purgedUpTo = Math.max(dispatch.purgedUpTo, next - 1);
}

/** Releases the pending messages below `first`. Costs nothing while `first` stays the same. */
export function releaseBefore(context: Context, consumer: Consumer, first: Sequence): void {
  const { dispatch, group } = consumer;
  const from = dispatch.pendingFloor;
  if (first <= from || !context.leading) return;
  dispatch.pendingFloor = first;
  const drop = (sequence: Sequence) => {
    // The cursor counts the undelivered messages when it passes them.
    const isCounted = consumer.sub.channel.stream.index === undefined && sequence > dispatch.purgedUpTo &&
      sequence <= group.lastSent;
    if (isCounted && misses(consumer, sequence)) group.missed++;
    evict(context, consumer, sequence);
  };
  for (const tracked of [...group.members.map(({ pending }) => pending), dispatch.undeliverable]) {
    if (first - from > tracked.size) {
      for (const sequence of tracked.keys()) if (sequence < first) drop(sequence);
    } else for (let sequence = from; sequence < first; sequence++) drop(sequence);
  }
}

/**
 * Checks every pending message of a consumer whose removals were not tracked: after a takeover, or with new filters.
 */
export function* releaseAllRemoved(context: Context, consumer: Consumer, budget = new StepBudget()): Steps {
  const { stream } = consumer.sub.channel;
  if (!stream.contents.knowsSequences) return;
  for (const tracked of [...consumer.group.members.map(({ pending }) => pending), consumer.dispatch.undeliverable]) {
    for (const sequence of tracked.keys()) {
      if (!stream.contents.retains(sequence)) evict(context, consumer, sequence);
      if (budget.spend()) yield;
    }
  }
}

function evict(context: Context, consumer: Consumer, sequence: Sequence): void {
  if (!context.leading || awaitsKeys(consumer)) return;
  if (setUndeliverable(context, consumer, sequence, false)) context.emit({ kind: "removed undeliverable", consumer });
  if (consumer.dispatch.keys?.unsent.has(sequence) === true) return void releaseMessage(context, consumer, sequence);
  const number = consumer.numbers.get(sequence) ?? 0;
  const deliveries = (consumer.group.redeliveries.get(sequence) ?? 0) + 1;
  if (!releaseMessage(context, consumer, sequence)) return;
  if (consumer.config.ack_policy === "all") {
    const [next = 0] = consumer.sub.pending.keys();
    if (consumer.numbers.get(next) === number + 1) pinAckFloor(consumer, { number, sequence });
  }
  context.emit({ kind: "removed unacknowledged", consumer, sequence, number, deliveries });
}

/** Takes a message out of the pending set of whichever member holds it. Returns whether one did. */
export function releaseMessage(context: Context, { group }: Consumer, sequence: Sequence): boolean {
  const holder = group.members.find(({ pending }) => pending.has(sequence));
  if (holder === undefined) return false;
  forgetRedeliveries(context, holder, sequence);
  release(context, holder, sequence);
  return true;
}
