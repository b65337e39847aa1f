/** What ordering by key changes in a consumer's delivery state. See `key_order.ts`. */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import { type Consumer, isIndexed } from "./state.ts";
import { required } from "../../protocol/assert.ts";

export function ordersByKey({ config, sub }: Consumer): boolean {
  return config.order_by !== undefined && isIndexed(sub.channel);
}

/** Whether the leader does not know the keys yet. It must release no message until it does. */
export function awaitsKeys(consumer: Consumer): boolean {
  return consumer.dispatch.keys === undefined && ordersByKey(consumer);
}

/**
 * Whether the next delivery of a pending message counts as its first. After a takeover, a message of which only its
 * being pending is known may never have been sent, so it must not use up `max_deliver`.
 */
export function awaitsFirstDelivery({ dispatch, numbers, group }: Consumer, sequence: Sequence): boolean {
  return dispatch.keys !== undefined && !numbers.has(sequence) && !group.redeliveries.has(sequence);
}

/** Whether a message that a consumer which orders by key has passed may be undelivered although it is not pending. */
export function mayBeHeld(consumer: Consumer, sequence: Sequence, subject: ByteRun): boolean {
  return consumer.dispatch.keys?.isHeld(sequence, subject) ?? consumer.sub.pending.size > 0;
}

/** Makes a message pending before it is sent. Does nothing for 0. */
export function reserve(context: Context, { sub, dispatch }: Consumer, sequence: Sequence): void {
  if (sequence === 0) return;
  sub.pending.set(sequence, 0);
  dispatch.ackState = "changed";
  context.sent(sub, sequence);
}

/** Must precede the record that a pending message is released. */
export function releaseKey(context: Context, consumer: Consumer, sequence: Sequence): void {
  const keys = required(consumer.dispatch.keys, "the consumer's keys");
  const neededCommit = keys.needsCommit;
  reserve(context, consumer, keys.release(sequence));
  // The dispatch pass begins the commit, and the end of a commit begins the next one.
  if (!neededCommit) context.askDispatch(consumer);
}
