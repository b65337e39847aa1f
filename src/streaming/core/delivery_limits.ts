/** Delivery limits and backoff. A consumer's configuration sets them; without a consumer, the channel's limits do. */
import { MILLISECOND } from "../../protocol/jetstream/core.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Subscription } from "./state.ts";

/** Returns the ack wait of a message after the given number of redeliveries. */
export function repeatWait({ group, channel }: Subscription, redeliveries: number, usual: Millis): Millis {
  const consumer = group?.consumer?.config;
  const { backoff } = consumer ?? channel.limits;
  if (backoff === undefined || backoff.length === 0) return usual;
  const wait = backoff[Math.min(redeliveries, backoff.length - 1)]!;
  return consumer === undefined ? wait : Math.max(1, wait / MILLISECOND);
}

/** Whether a message has reached its delivery limit. */
export function isExhausted(subscription: Subscription, sequence: Sequence): boolean {
  const { group, channel } = subscription;
  const most = group?.consumer === undefined ? mostDeliveries(channel) : group.consumer.config.max_deliver ?? -1;
  return most > 0 && (repeatsOf(subscription).get(sequence) ?? 0) + 1 >= most;
}

/** Returns 0 for no limit. The dead-letter channel itself has no limit. */
function mostDeliveries({ name, limits }: Channel): number {
  return limits.deadLetter === name ? 0 : limits.maxDeliver ?? 0;
}

/** Returns the redelivery counts of the pending messages. */
export function repeatsOf({ group, redeliveries }: Subscription): Map<Sequence, number> {
  return group?.redeliveries ?? redeliveries;
}

/** Whether redelivery counts outlive this leader. They do for a consumer, and in a channel with a delivery limit. */
export function isCounted({ group, channel }: Subscription): boolean {
  return group?.consumer !== undefined || channel.limits.maxDeliver !== undefined;
}

/** Sets a message's redelivery count. 0 deletes it. */
export function recordRedeliveries(subscription: Subscription, sequence: Sequence, count: number): void {
  const repeats = repeatsOf(subscription);
  if (count === 0) repeats.delete(sequence);
  else repeats.set(sequence, count);
}

/**
 * Returns ascending pairs of sequence and redelivery count for the subscription's own pending messages, if its channel
 * has a delivery limit.
 */
export function repeatsOfPending(subscription: Subscription): number[] {
  const repeats = repeatsOf(subscription);
  if (repeats.size === 0 || subscription.channel.limits.maxDeliver === undefined) return [];
  return [...subscription.pending.keys()].sort((a, b) => a - b).flatMap((sequence) => {
    const count = repeats.get(sequence);
    return count === undefined ? [] : [sequence, count];
  });
}
