/**
 * Counts the messages that the limits of an indexed stream remove. A consumer misses such a message if it still needs it.
 * No count is replicated, and none decides anything.
 */
import { allConsumersOf, consumerIndexOf, filtersOf, isForNone } from "./selection.ts";
import type { Consumer, Stream, StreamChannel } from "./state.ts";

export interface Evictions {
  max_age: number;
  max_msgs: number;
  max_bytes: number;
  max_msgs_per_subject: number;
}

/** A bucket replaces and expires its values by design. */
function reportsMissed({ config: { name, max_msgs_per_subject: history } }: Stream): boolean {
  return history <= 0 || !name.startsWith("KV_");
}

/** The removals up to {@link endEviction} are those of a limit. Returns the argument for that call. */
export function beginEviction(channel: StreamChannel): number {
  const { stream, stream: { index, config: { retention } } } = channel;
  const isNeeded = channel.consumers.size > 0 || retention === "workqueue";
  if (isNeeded && index?.isComplete === true && reportsMissed(stream)) allConsumersOf(channel).evicting = retention;
  return index?.size ?? 0;
}

/** `size`: the number of messages that the stream would have without its limits. */
export function endEviction(channel: StreamChannel, size: number): void {
  const { stream, stream: { index } } = channel;
  const consumers = consumerIndexOf(channel);
  if (consumers !== undefined) consumers.evicting = undefined;
  if (index?.isComplete === true && size > index.size) stream.evicted = (stream.evicted ?? 0) + size - index.size;
}

/** Moves a stream's count to the totals. The count limit leaves exactly `max_msgs`, which tells it from the others. */
export function totalEvictions(totals: Evictions, stream: Stream, isExpiry: boolean): void {
  const { evicted = 0, config, contents } = stream;
  if (evicted === 0) return;
  stream.evicted = 0;
  if (isExpiry) totals.max_age += evicted;
  else if (contents.size === config.max_msgs) totals.max_msgs += evicted;
  else totals[config.max_msgs_per_subject > 0 ? "max_msgs_per_subject" : "max_bytes"] += evicted;
}

/** Whether every sequence was a message for the consumer, so that the gap before the stream's first one is its loss. */
export function needsEverySequence(consumer: Consumer): boolean {
  const { stream } = consumer.sub.channel;
  if (stream.index === undefined) return !isForNone(consumer);
  const { retention, allow_rollup_hdrs: hasRollups } = stream.config;
  return retention === "limits" && !hasRollups && reportsMissed(stream) && filtersOf(consumer.config).length === 0;
}
