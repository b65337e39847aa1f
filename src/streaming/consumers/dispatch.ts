/**
 * Consumer dispatch, on the leader. The server asks which messages are next ({@link nextDeliveries}), reads them, and
 * offers each to a specific receiver. Only a message that has been sent changes the state ({@link markSent}), so a
 * receiver that refuses, cancels or vanishes leaves nothing to undo.
 *
 * Invariants:
 * - First deliveries are in ascending stream order: the cursor (`group.lastSent`) passes a message only when that
 *   message was sent or has left the stream.
 * - Consumer sequences have no gaps: `delivered` grows by one per message sent.
 * - Only a message that was sent is ack-pending.
 *
 * A consumer that orders by key keeps only the second of these: see `key_order.ts`.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  awaitsFirstDelivery,
  type Consumer,
  type Context,
  cursorOf,
  freeSlots,
  isForNone,
  isShared,
  keepDelivered,
  needsEverySequence,
  repeatWait,
  selectionOf,
  setDeadline,
} from "../core/mod.ts";
import { countUp, offerQueued, proposeAck } from "../delivery/mod.ts";
import { queueByKey, resumeKeyOrder } from "./key_dispatch.ts";
import { releaseBefore, releaseMessage } from "./removed_messages.ts";
import { required } from "../../protocol/assert.ts";

/**
 * At most `limit` messages to offer next, in order: queued redeliveries, then new ones. `first`: the store's first
 * sequence.
 */
export function nextDeliveries(context: Context, consumer: Consumer, limit: number, first: Sequence): Sequence[] {
  const { sub, dispatch } = consumer;
  const { channel } = sub;
  if (!sub.initialised || !channel.stream.contents.knowsSequences) return [];
  channel.first = Math.max(first, channel.expiredBefore);
  resumeKeyOrder(context, consumer);
  // The machine's backlog releases many messages in steps.
  if (!context.unreleased.has(channel)) releaseBefore(context, consumer, channel.first);
  if (dispatch.keys?.awaitsFirstCommit === true) return [];
  if (dispatch.keys !== undefined) queueByKey(context, consumer, dispatch.keys, limit);
  const sequences: Sequence[] = [];
  for (const sequence of dispatch.redeliveryQueue) {
    if (sequences.length >= limit) break;
    sequences.push(sequence);
  }
  if (dispatch.keys !== undefined) return sequences;
  const quota = isShared(consumer) ? dispatch.quota : Infinity;
  return sequences.concat(newMessages(consumer, Math.min(limit - sequences.length, ackCapacity(consumer), quota)));
}

/** Whether a message waits for a receiver, whatever `max_ack_pending` allows. */
export function hasDeliveries(consumer: Consumer): boolean {
  const { redeliveryQueue, keys } = consumer.dispatch;
  return redeliveryQueue.size > 0 || keys?.hasUpcoming === true || newMessages(consumer, 1).length > 0;
}

/** How many more messages may become ack-pending. */
export function ackCapacity({ config, sub }: Consumer): number {
  return config.ack_policy === "none" ? Infinity : freeSlots(sub);
}

function newMessages(consumer: Consumer, limit: number): Sequence[] {
  const { stream, first, last } = consumer.sub.channel;
  const after = Math.max(cursorOf(consumer), first - 1);
  const selected = selectionOf(consumer)?.after(after, limit);
  // The index also holds messages that are not durable yet.
  if (selected !== undefined) return selected.filter((sequence) => sequence <= last);
  const sequences: Sequence[] = [];
  for (let sequence = after + 1; sequence <= last && sequences.length < limit; sequence++) {
    if (stream.contents.retains(sequence)) sequences.push(sequence);
  }
  return sequences;
}

/**
 * How often a message from {@link nextDeliveries} was delivered before. Returns `undefined` if it must not be sent any
 * more: while it was read it was acknowledged, removed, or given to a STAN member.
 */
export function priorDeliveries(consumer: Consumer, sequence: Sequence): number | undefined {
  const { group, sub, dispatch } = consumer;
  if (!sub.channel.stream.contents.retains(sequence) || sequence < sub.channel.expiredBefore) return undefined;
  if (sequence > group.lastSent) return 0;
  if (!dispatch.redeliveryQueue.has(sequence)) return undefined;
  return awaitsFirstDelivery(consumer, sequence) ? 0 : (group.redeliveries.get(sequence) ?? 0) + 1;
}

/** Records that a message went to a receiver under the consumer sequence `delivered + 1`. */
export function markSent(context: Context, consumer: Consumer, sequence: Sequence, now: Millis): void {
  const { group, sub, dispatch } = consumer;
  const cursor = cursorOf(consumer);
  consumer.delivered++;
  if (awaitsFirstDelivery(consumer, sequence)) return markFirstByKey(context, consumer, sequence, now);
  if (sequence <= group.lastSent) {
    sub.redelivered++;
    context.emit({ kind: "repeated", subscription: sub, counts: [sequence, countUp(group.redeliveries, sequence)] });
    // Receivers that do not acknowledge get a message again only if a STAN member left it, or its commit was lost.
    if (consumer.config.ack_policy !== "none") return awaitAck(context, consumer, sequence, now);
    releaseMessage(context, consumer, sequence);
    return proposeAck(context, sub, sequence);
  }
  advanceCursor(consumer, sequence);
  if (dispatch.quota > 0) dispatch.quota--;
  if (consumer.config.ack_policy === "none") {
    dispatch.hasUnrecordedCursor = true;
    proposeAck(context, sub, sequence);
    return;
  }
  if (sub.pending.size === 0) {
    consumer.ackFloor = { number: consumer.delivered - 1, sequence: cursor, lowestPending: sequence };
  }
  consumer.numbers.set(sequence, consumer.delivered);
  awaitAck(context, consumer, sequence, now);
  context.sent(sub, sequence);
}

/** The message is recorded as pending already. */
function markFirstByKey(context: Context, consumer: Consumer, sequence: Sequence, now: Millis): void {
  required(consumer.dispatch.keys, "the consumer's keys").unsent.delete(sequence);
  consumer.numbers.set(sequence, consumer.delivered);
  awaitAck(context, consumer, sequence, now);
  // A report of its redelivery count makes the followers start its ack wait again.
  if (context.settings.clustered === false) return;
  context.emit({ kind: "repeated", subscription: consumer.sub, counts: [sequence, 0] });
}

/** Starts the ack wait of a message that was sent. */
export function awaitAck(context: Context, { group, sub }: Consumer, sequence: Sequence, now: Millis): void {
  const deadline = now + repeatWait(sub, group.redeliveries.get(sequence) ?? 0, ackWait(sub));
  setDeadline(sub, sequence, deadline);
  armAtMost(context, sub, deadline);
}

/** The store does not have a message from {@link nextDeliveries}. The message must not block the ones after it. */
export function skipMissing(context: Context, consumer: Consumer, sequence: Sequence): void {
  if (sequence > consumer.group.lastSent) advanceCursor(consumer, sequence);
  else releaseMessage(context, consumer, sequence);
}

function countGap(consumer: Consumer): void {
  const { group, sub } = consumer;
  const gap = sub.channel.first - 1 - cursorOf(consumer);
  if (gap > 0 && needsEverySequence(consumer)) group.missed += gap;
}

function advanceCursor(consumer: Consumer, sequence: Sequence): void {
  countGap(consumer);
  consumer.group.lastSent = consumer.sub.lastSent = sequence;
}

/** Ends a dispatch pass. `demand`: how many more messages the receivers could take now. */
export function endDispatch(context: Context, consumer: Consumer, demand: number, now: Millis): void {
  const { group, sub, dispatch } = consumer;
  if (dispatch.hasUnrecordedCursor) {
    dispatch.hasUnrecordedCursor = false;
    context.sent(sub, sub.lastSent);
    context.acked(sub, sub.lastSent);
  }
  // Only deleted messages are left: without this the group would offer them again and again.
  if (dispatch.quota > 0 && newMessages(consumer, 1).length === 0) {
    countGap(consumer);
    group.lastSent = sub.channel.last;
  }
  keepDelivered(context, consumer);
  dispatch.demand = isForNone(consumer) ? 0 : demand;
  dispatch.quota = 0;
  if (!isShared(consumer)) return;
  if (dispatch.demand === 0) offerQueued(context, consumer, now);
  if (group.lastSent < sub.channel.last) context.askMore(sub.channel);
}
