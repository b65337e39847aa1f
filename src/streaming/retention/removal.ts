/** Decides which messages of an interest stream no consumer needs, and removes messages from an indexed stream. */
import { assert } from "../../protocol/assert.ts";
import { Text } from "../../protocol/errors.ts";
import type { RemoveMessages } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import { sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  allConsumersOf,
  beginEviction,
  checkpointRemovals,
  type Consumer,
  type Context,
  countUsage,
  endEviction,
  hasIndex,
  type IndexedChannel,
} from "../core/mod.ts";
import { trim } from "../streams/mod.ts";
import { isWorkQueue, needs, retains } from "./evidence.ts";
import { storeExhausted } from "./records.ts";

/** From this number of candidates on, consumers that share a filter are compared once instead of for each message. */
const MANY = 4_096;

/** Removes those of the candidates, or of all messages, that every consumer of an interest stream has acknowledged. */
export function removeUnneeded(context: Context, channel: IndexedChannel, candidates?: readonly Sequence[]): void {
  const { index, exhausted } = channel.stream;
  assert(!isWorkQueue(channel), "a work queue removes a message only with its ack");
  // Recovery checks all messages when the index is complete.
  if (!index.isComplete) return;
  const sequences = candidates ?? index.sequences();
  const isNeeded = sequences.length < MANY ? neededOneByOne(channel) : neededInBulk(channel);
  remove(context, channel, sequences.filter((each) => !exhausted.has(each) && !isNeeded(each)));
}

/** A message that has left the stream counts as needed, so that it is not removed again. */
function neededOneByOne(
  channel: IndexedChannel,
  consumers: Pick<ReturnType<typeof allConsumersOf>, "some"> = allConsumersOf(channel),
): (sequence: Sequence) => boolean {
  const { index } = channel.stream;
  return (sequence) => {
    const subject = index.subjectAt(sequence);
    return subject === undefined ||
      consumers.some(subject.bytes, (each, selection) => needs(each, sequence) && selection.isCurrent(sequence));
  };
}

/** Unless some consumer has skipped a message, the consumer with the lowest acks speaks for all with its filter. */
function neededInBulk(channel: IndexedChannel): (sequence: Sequence) => boolean {
  const skipped = new Set<Sequence>();
  for (const { committedAcks } of channel.consumers.values()) {
    for (const sequence of committedAcks?.unacknowledged ?? []) skipped.add(sequence);
  }
  const rankOf = (each: Consumer) =>
    !retains(each) ? Infinity : each.lastOnlyUpTo > 0 ? undefined : each.committedAcks?.upTo ?? -1;
  const byAll = neededOneByOne(channel);
  const byLowest = neededOneByOne(channel, { some: allConsumersOf(channel).someOfLowest(rankOf) });
  return (sequence) => byLowest(sequence) || (skipped.has(sequence) && byAll(sequence));
}

/** Removes the messages, and records that on a standalone server. */
export function remove(context: Context, channel: IndexedChannel, sequences: readonly Sequence[]): void {
  const { stream, stream: { index, exhausted } } = channel;
  assert(stream.staged === 0, "retention removes no message while a publish is staged");
  index.removeAll(sequences);
  for (const sequence of sequences) index.ending.delete(sequence);
  if (exhausted.size > 0) { for (const sequence of sequences) exhausted.delete(sequence); }
  if (index.isComplete) exhausted.prune(index);
  trim(context, channel);
  countUsage(context.state, stream);
  checkpointRemovals(context, channel);
  storeExhausted(context, channel);
}

export function removeMessages(context: Context, operation: RemoveMessages): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel?.incarnation !== operation.incarnation || !hasIndex(channel)) return refused(Text.unknownChannel);
  for (const sequence of sequencesIn(operation.exhausted)) channel.stream.exhausted.add(sequence);
  // The operation ends TTLs, and in a work queue also removes acknowledged messages, which no consumer misses.
  const size = channel.stream.config.allow_msg_ttl === true ? beginEviction(channel) : 0;
  remove(context, channel, sequencesIn(operation.removed));
  endEviction(channel, isWorkQueue(channel) ? 0 : size);
  return { kind: "done" };
}
