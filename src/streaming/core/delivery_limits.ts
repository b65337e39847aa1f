/** How often messages are delivered again, and after which waits: a consumer says so, otherwise the limits of the channel. */
import { MILLISECOND } from "../../protocol/jetstream/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { Channel, Subscription } from "./state.ts";

/** How long a message that was delivered again so often waits for its ack. */
export function repeatWait({ group, channel }: Subscription, redeliveries: number, usual: Millis): Millis {
  const consumer = group?.consumer?.config;
  const { backoff } = consumer ?? channel.limits;
  if (backoff === undefined || backoff.length === 0) return usual;
  const wait = backoff[Math.min(redeliveries, backoff.length - 1)]!;
  return consumer === undefined ? wait : Math.max(1, wait / MILLISECOND);
}

/** Whether a message has been delivered as often as it may be. */
export function isExhausted(subscription: Subscription, sequence: Sequence): boolean {
  const { group, channel } = subscription;
  const most = group?.consumer === undefined ? mostDeliveries(channel) : group.consumer.config.max_deliver ?? -1;
  return most > 0 && (repeatsOf(subscription).get(sequence) ?? 0) + 1 >= most;
}

/** What became a dead letter comes again as ever to those who read dead letters. 0: no limit. */
function mostDeliveries({ name, limits }: Channel): number {
  return limits.deadLetter === name ? 0 : limits.maxDeliver ?? 0;
}

/** How often each pending message was delivered again. */
export function repeatsOf({ group, redeliveries }: Subscription): Map<Sequence, number> {
  return group?.redeliveries ?? redeliveries;
}

/** Whether it is remembered beyond this leader how often messages were delivered: where a limit counts it. */
export function isCounted({ group, channel }: Subscription): boolean {
  return group?.consumer !== undefined || channel.limits.maxDeliver !== undefined;
}

/** Takes in how often a message has been delivered again; 0: nobody needs to know any more. */
export function noteRedeliveries(subscription: Subscription, sequence: Sequence, count: number): void {
  const repeats = repeatsOf(subscription);
  if (count === 0) repeats.delete(sequence);
  else repeats.set(sequence, count);
}

/** Pairs of sequence and count, ascending: of what the subscription itself has pending, where a limit of its channel counts it. */
export function repeatsOfPending(subscription: Subscription): number[] {
  const repeats = repeatsOf(subscription);
  if (repeats.size === 0 || subscription.channel.limits.maxDeliver === undefined) return [];
  return [...subscription.pending.keys()].sort((a, b) => a - b).flatMap((sequence) => {
    const count = repeats.get(sequence);
    return count === undefined ? [] : [sequence, count];
  });
}
