/**
 * A work queue whose messages have several readers: a worker, and the consumers of mirrors and sources.
 *
 * Invariant: a message leaves the queue only if one consumer has acknowledged it, and no consumer needs it. An ack that
 * cannot remove its message is recorded in the consumer's committed acks.
 */
import { appliesTo, Feature } from "../../protocol/features.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  allConsumersOf,
  type Channel,
  CommittedAcks,
  type Consumer,
  type Context,
  type IndexedChannel,
  startOf,
} from "../core/mod.ts";
import { needs, recordAck, selectedBy } from "./evidence.ts";
import { storeAcks } from "./records.ts";
import { remove } from "./removal.ts";

/** Whether the consumers of mirrors and sources are exempt from `max_consumers`, and may overlap a worker. */
export function admitsCopies({ settings }: Context, { stream }: Channel): boolean {
  return appliesTo({ isClustered: settings.clustered !== false }, stream, Feature.uncountedCopies);
}

/** `consumer` is `undefined` if it was deleted or reset after the acks were proposed. */
export function commitQueueAcks(
  context: Context,
  channel: IndexedChannel,
  consumer: Consumer | undefined,
  acknowledged: readonly Sequence[],
): void {
  if (!admitsCopies(context, channel)) return remove(context, channel, acknowledged);
  const isAlone = consumer !== undefined && channel.consumers.size === 1;
  const kept = isAlone
    ? []
    : acknowledged.filter(ofSomeConsumer(channel, (each, at) => each !== consumer && needs(each, at)));
  const isKept = new Set(kept);
  // The removal is recorded first. Otherwise a crash could leave a message that no consumer will acknowledge again.
  remove(context, channel, kept.length === 0 ? acknowledged : acknowledged.filter((each) => !isKept.has(each)));
  if (consumer === undefined || (kept.length === 0 && !consumer.committedAcks?.unacknowledged.size)) return;
  const acks = consumer.committedAcks ??= new CommittedAcks(Math.max(0, startOf(consumer.config) - 1));
  for (const sequence of acknowledged) {
    if (isKept.has(sequence) || sequence <= acks.upTo) recordAck(consumer, acks, sequence);
  }
  acks.unacknowledged.prune(channel.stream.index);
  storeAcks(context, consumer);
}

/**
 * Calls `change`, which deletes, resets or filters the consumer. The messages that waited only for a copy are then
 * removed. Those that waited for a worker stay for its successor.
 */
export function withChangedReader(
  context: Context,
  channel: IndexedChannel,
  consumer: Consumer,
  change: () => void,
): void {
  if (!admitsCopies(context, channel)) return change();
  const { config, committedAcks: acks } = consumer;
  const passed = () => acks === undefined ? [] : selectedBy(consumer).between(startOf(config) - 1, acks.upTo);
  const before = new Set(passed());
  const needed = config.sourcing !== true || channel.consumers.size === 1
    ? []
    : selectedBy(consumer).between(0, channel.last).filter((sequence) => needs(consumer, sequence));
  change();
  if (acks !== undefined && consumer.config !== config) {
    // A new filter adds messages that the consumer has passed without an ack.
    for (const sequence of passed()) if (!before.has(sequence)) acks.unacknowledged.add(sequence);
    storeAcks(context, consumer);
  }
  const { index, exhausted } = channel.stream;
  if (needed.length === 0 || !index.isComplete) return;
  const isNeeded = ofSomeConsumer(channel, needs);
  const isAcknowledged = ofSomeConsumer(
    channel,
    (each, at) => each !== consumer && at >= startOf(each.config) && each.committedAcks?.covers(at) === true,
  );
  remove(context, channel, needed.filter((each) => !exhausted.has(each) && isAcknowledged(each) && !isNeeded(each)));
}

/** Returns whether `test` holds for a consumer whose filters match the message. */
function ofSomeConsumer(
  channel: IndexedChannel,
  test: (consumer: Consumer, sequence: Sequence) => boolean,
): (sequence: Sequence) => boolean {
  const consumers = allConsumersOf(channel);
  return (sequence) => {
    const subject = channel.stream.index.subjectAt(sequence);
    return subject !== undefined && consumers.some(subject.bytes, (each) => test(each, sequence));
  };
}
