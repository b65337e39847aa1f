/** What the replicated state says about a consumer's messages. */
import { required } from "../../protocol/assert.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  type Channel,
  type CommittedAcks,
  type Consumer,
  type Context,
  type IndexedChannel,
  type Selection,
  selectionOf,
  startOf,
} from "../core/mod.ts";
import { Feature, supports } from "../../protocol/features.ts";

/** Whether every replica applies `commit acks` to the stream. A standalone server has no older peers. */
export function commitsAcks({ settings }: Context, { stream }: IndexedChannel): boolean {
  return settings.clustered === false || supports(stream, Feature.committedAcks);
}

export function isWorkQueue({ stream }: Channel): boolean {
  return stream?.config.retention === "workqueue";
}

/** Whether the consumer counts for retention. A direct consumer only reads. */
export function retains({ config }: Consumer): boolean {
  return config.direct !== true;
}

/** Whether the consumer has yet to acknowledge a message that its filters match. */
export function needs(consumer: Consumer, sequence: Sequence): boolean {
  return retains(consumer) && consumer.committedAcks?.covers(sequence) !== true;
}

export function recordAck(consumer: Consumer, acks: CommittedAcks, sequence: Sequence): void {
  if (sequence <= acks.upTo) return void acks.unacknowledged.delete(sequence);
  if (sequence > acks.upTo + 1) {
    for (const skipped of selectedBy(consumer).between(acks.upTo, sequence - 1)) acks.unacknowledged.add(skipped);
  }
  acks.upTo = sequence;
}

/** Returns the selection of an indexed stream's consumer. */
export function selectedBy(consumer: Consumer): Selection {
  return required(selectionOf(consumer), "the selection of an indexed stream's consumer");
}

/** Whether the message has reached the consumer's `max_deliver`. A work queue has one worker for each message. */
export function hasExhausted({ sub: { channel }, committedAcks, config }: Consumer, sequence: Sequence): boolean {
  if (isWorkQueue(channel) && config.sourcing === true && config.max_deliver <= 0) return false;
  const isOwn = committedAcks !== undefined && !isWorkQueue(channel);
  return (isOwn ? committedAcks.exhausted : channel.stream?.exhausted)?.has(sequence) === true;
}

/** Whether the log has the consumer's ack of a message that is still in the stream. */
export function hasAcknowledged({ committedAcks }: Consumer, sequence: Sequence): boolean {
  return committedAcks?.covers(sequence) === true;
}

/**
 * Returns the consumer's messages up to `last` that are neither acknowledged nor exhausted, ascending. Returns none while an interest stream has
 * no record of the consumer's acks.
 */
export function unfinishedUpTo(channel: IndexedChannel, consumer: Consumer, last: Sequence): Sequence[] {
  const { committedAcks, config } = consumer;
  if (!retains(consumer) || (committedAcks === undefined && !isWorkQueue(channel))) return [];
  const selection = selectedBy(consumer);
  const skipped = [...committedAcks?.unacknowledged ?? []].filter((sequence) => {
    const subject = channel.stream.index.subjectAt(sequence);
    return sequence <= last && subject !== undefined && selection.wants(subject.bytes);
  });
  return skipped.sort((a, b) => a - b).concat(selection.between(committedAcks?.upTo ?? startOf(config) - 1, last))
    .filter((sequence) => !hasExhausted(consumer, sequence));
}
