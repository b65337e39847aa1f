/** Takes messages out of a subscription's pending set, and asks for the deliveries that the freed capacity allows. */
import type { Sequence } from "../../protocol/units.ts";
import {
  type Consumer,
  type Context,
  isCounted,
  isFull,
  isShared,
  releaseKey,
  removesAcked,
  repeatsOf,
  type Subscription,
} from "../core/mod.ts";

/** Drops the redelivery count of a message. */
export function forgetRedeliveries(context: Context, subscription: Subscription, sequence: Sequence): void {
  if (!repeatsOf(subscription).delete(sequence) || !isCounted(subscription)) return;
  const { group } = subscription;
  context.emit({ kind: "repeated", subscription: group?.consumer?.sub ?? subscription, counts: [sequence, 0] });
}

/** The message was acknowledged, has left the stream, or has moved to another member. */
export function release(context: Context, subscription: Subscription, sequence: Sequence): void {
  const { pending, consumer } = subscription;
  const wasFull = isFull(subscription);
  if (!pending.delete(sequence)) return askIfCapacity(context, subscription);
  if (subscription.unsent.size > 0) subscription.unsent.delete(sequence);
  if (consumer !== undefined) {
    if (consumer.dispatch.keys !== undefined) releaseKey(context, consumer, sequence);
    consumer.numbers.delete(sequence);
    consumer.dispatch.redeliveryQueue.delete(sequence);
  }
  context.acked(subscription, sequence);
  const isCompared = subscription.group !== undefined && (consumer === undefined || isShared(consumer));
  if (isCompared && subscription.freshAcks++ === 0) context.withFreshAcks.push(subscription);
  if (!wasFull) return;
  askIfCapacity(context, subscription);
  // Even without further messages: the pass ends the no-wait pulls that `max_ack_pending` has kept waiting.
  if (consumer !== undefined) context.askDispatch(consumer);
}

/** Whether retention needs to learn through the log what the consumer has finished. A direct consumer only reads. */
export function proposesAcks({ sub, config }: Consumer): boolean {
  return removesAcked(sub.channel) && config.direct !== true;
}

/** Tells work-queue and interest retention that a message was acknowledged. */
export function proposeAck(context: Context, { consumer }: Subscription, sequence: Sequence): void {
  if (consumer === undefined || !proposesAcks(consumer)) return;
  context.emitForTurnEnd({ kind: "propose ack", consumer, sequence, isExhausted: false });
}

/** Asks for a delivery round if the subscription has capacity and its channel has messages after its position. */
export function askIfCapacity(context: Context, subscription: Subscription): void {
  if (isFull(subscription)) return;
  const { group, channel, consumer } = subscription;
  if (Math.max((group ?? subscription).lastSent + 1, channel.first) > channel.last) return;
  if (consumer === undefined || isShared(consumer)) context.askMore(channel);
  else context.askDispatch(consumer);
}
