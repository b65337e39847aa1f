/** What the acks of JetStream clients do to a consumer, on the leader. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  ackWait,
  armAtMost,
  type Consumer,
  type Context,
  DELIVERY_BATCH,
  indexOf,
  ordersByKey,
  pinAckFloor,
  selectionOf,
  setDeadline,
} from "../core/mod.ts";
import { acknowledge, holderOf, overdue } from "../delivery/mod.ts";
import { awaitAck } from "./dispatch.ts";

/** What an ack subject says about the delivery that it belongs to. */
export interface AckedDelivery {
  readonly sequence: Sequence;
  /** The consumer sequence. */
  readonly number: number;
}

/** The most messages that a leader is assumed to have delivered without reporting them. */
const UNREPORTED_MAX = 64 * DELIVERY_BATCH;

/**
 * Returns whether the delivery has taken place. No other ack may count: it would cover messages that nobody has
 * received.
 *
 * After a takeover an ack can be the first evidence of deliveries that the previous leader did not report. First
 * deliveries are in order, so that leader also sent every earlier message. They all become pending here, and their
 * acks, which may be in flight, count.
 */
export function learnDelivered(context: Context, consumer: Consumer, acked: AckedDelivery, now: Millis): boolean {
  const { sub, group, dispatch: { takeover } } = consumer;
  const { sequence, number } = acked;
  if (ordersByKey(consumer)) return learnDeliveredByKey(consumer, acked);
  if (sequence <= group.lastSent) return true;
  if (takeover === undefined || sequence > takeover.last || number <= takeover.delivered) return false;
  if (number - takeover.delivered > UNREPORTED_MAX) return false;
  const sequences = messagesUpTo(consumer, sequence);
  if (sequences.length > UNREPORTED_MAX) return false;
  consumer.delivered = Math.max(consumer.delivered, number);
  group.lastSent = sub.lastSent = sequence;
  sequences.forEach((each, i) => {
    consumer.numbers.set(each, Math.max(1, number - (sequences.length - 1 - i)));
    awaitAck(context, consumer, each, now);
  });
  if (sequences.length > 0) context.emit({ kind: "sent", subscription: sub, sequences });
  return true;
}

/** First deliveries are not in stream order, so an ack proves nothing about other messages. */
function learnDeliveredByKey(consumer: Consumer, { sequence, number }: AckedDelivery): boolean {
  const { sub, group, numbers, dispatch: { keys } } = consumer;
  if (keys === undefined || sequence > group.lastSent || keys.unsent.has(sequence)) return false;
  if (!sub.pending.has(sequence)) {
    const subject = indexOf(sub.channel.stream).subjectAt(sequence);
    return subject === undefined || !keys.isHeld(sequence, subject.bytes);
  }
  if (!numbers.has(sequence)) numbers.set(sequence, number);
  return true;
}

/** The consumer's messages after its cursor and up to `last`; at most one more than {@link UNREPORTED_MAX}. */
function messagesUpTo(consumer: Consumer, last: Sequence): Sequence[] {
  const { stream, first } = consumer.sub.channel;
  const after = Math.max(consumer.group.lastSent, first - 1);
  const count = Math.max(0, Math.min(last - after, UNREPORTED_MAX + 1));
  const sequences = selectionOf(consumer)?.after(after, count) ??
    Array.from({ length: count }, (_, i) => after + 1 + i);
  return sequences.filter((sequence) => sequence <= last && stream.contents.retains(sequence));
}

/**
 * Ack policy `all`: acknowledges every pending message up to `last`. `number`: the consumer sequence in the ack, if
 * any.
 */
export function acknowledgeUpTo(context: Context, consumer: Consumer, last: Sequence, number?: number): void {
  const { sub, group, dispatch } = consumer;
  const from = dispatch.pendingFloor;
  const to = Math.min(last, group.lastSent);
  if (to < from) return;
  dispatch.pendingFloor = to + 1;
  // The ack also covers the messages that retention has kept after `max_deliver`.
  const exhausted = [dispatch.undeliverable, sub.channel.stream.exhausted];
  for (const messages of [...group.members.map(({ pending }) => pending), ...exhausted]) {
    const candidates = to - from < messages.size
      ? Array.from({ length: to - from + 1 }, (_, i) => from + i)
      : messages.keys();
    for (const sequence of candidates) {
      if (sequence <= to && messages.has(sequence)) acknowledge(context, sub, sequence);
    }
  }
  if (number !== undefined) pinAckFloor(consumer, { number, sequence: to });
}

/** Redelivers a pending message after `wait`, unless it is acknowledged first. `undefined`: after another ack wait. */
export function postpone(
  context: Context,
  consumer: Consumer,
  sequence: Sequence,
  wait: Millis | undefined,
  now: Millis,
): void {
  const holder = holderOf(consumer.group, sequence);
  if (holder === undefined) return;
  if (wait === undefined && holder === consumer.sub) return awaitAck(context, consumer, sequence, now);
  if (wait === 0 && consumer.dispatch.redeliveryQueue.has(sequence)) return;
  const at = now + (wait ?? ackWait(holder));
  setDeadline(holder, sequence, at);
  if (at <= now) overdue(context, holder, now);
  else armAtMost(context, holder, at);
}
