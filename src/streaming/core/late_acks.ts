/** Which messages a worker has not processed in time. Only the leader knows. */
import type { Sequence } from "../../protocol/units.ts";
import type { Subscription } from "./subscription_state.ts";
import type { Consumer } from "./state.ts";
import { countAbove } from "./filter_batch.ts";
import { cursorOf } from "./consumer_position.ts";

/** Whether the message was redelivered, or waits for that. */
export function isAckLate({ group, redeliveries, consumer }: Subscription, sequence: Sequence): boolean {
  if (consumer?.dispatch.keys?.unsent.has(sequence) === true) return false;
  return (group?.redeliveries ?? redeliveries).has(sequence) ||
    consumer?.dispatch.redeliveryQueue.has(sequence) === true;
}

/**
 * Whether the removal of a message of its subjects is a loss for the consumer. A stream of latest values often replaces
 * one that a healthy worker is still processing.
 */
export function misses(consumer: Consumer, sequence: Sequence): boolean {
  const { sub, dispatch } = consumer;
  if (sequence > cursorOf(consumer) || dispatch.undeliverable.has(sequence)) return true;
  if (!sub.pending.has(sequence)) return false;
  const { retention, max_msgs_per_subject: history } = sub.channel.stream.config;
  return retention !== "limits" || history <= 0 || isAckLate(sub, sequence) ||
    dispatch.keys?.unsent.has(sequence) === true;
}

/** Counts the losses among the consumer's delivered messages. */
export function countMissed(consumer: Consumer, isRemoved: (sequence: Sequence) => boolean): number {
  const tracked = [...consumer.sub.pending.keys(), ...consumer.dispatch.undeliverable];
  return tracked.filter((sequence) => isRemoved(sequence) && misses(consumer, sequence)).length;
}

/** Counts the losses among removed messages of its subjects. It visits those or the pending ones, whichever are fewer. */
export function countMissedOf(consumer: Consumer, ascending: readonly Sequence[]): number {
  if (ascending.length <= consumer.sub.pending.size) return ascending.filter((each) => misses(consumer, each)).length;
  const isRemoved = (sequence: Sequence) => ascending.at(-countAbove(ascending, sequence) - 1) === sequence;
  return countAbove(ascending, cursorOf(consumer)) + countMissed(consumer, isRemoved);
}
