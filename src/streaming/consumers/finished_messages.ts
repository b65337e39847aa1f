/**
 * Keeps the pending messages of a consumer of an interest stream or a work queue in line with its committed acks.
 *
 * Invariant on a leader: each of the consumer's messages up to its cursor is pending, waits for an earlier one of its key,
 * or is finished by an operation that is applied or about to be proposed. A new leader has no proposals, so it delivers
 * the others again.
 */
import { Text } from "../../protocol/errors.ts";
import type { CommitAcks, ImportAcks } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import { sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  awaitsKeys,
  type Consumer,
  type Context,
  type IndexedChannel,
  isExhausted,
  keyOf,
  pendingInOrder,
  queueRedelivery,
  removesAcked,
} from "../core/mod.ts";
import {
  commitAcks,
  hasAcknowledged,
  hasExhausted,
  importAcks,
  retainingConsumer,
  unfinishedUpTo,
} from "../retention/mod.ts";
import { proposesAcks, releaseExhausted } from "../delivery/mod.ts";
import { releaseMessage } from "./removed_messages.ts";

/** The leader releases the messages here. A follower learns of that from its report, or else when it becomes leader. */
export function applyAcks(context: Context, operation: CommitAcks | ImportAcks): Outcome {
  const channel = context.state.channels.get(operation.channel);
  if (channel?.incarnation !== operation.incarnation) return refused(Text.unknownChannel);
  if (!removesAcked(channel)) return { kind: "done" };
  if (operation.kind === "import acks") {
    importAcks(context, channel, operation);
    return { kind: "done" };
  }
  const consumer = retainingConsumer(channel, operation.subscriptionId);
  const acknowledged = sequencesIn(operation.acknowledged), exhausted = sequencesIn(operation.exhausted);
  if (consumer !== undefined && context.leading && !awaitsKeys(consumer)) {
    for (const sequence of exhausted) releaseExhausted(context, consumer.sub, sequence);
    // An ack that arrived during a start may be for a message that was queued again.
    for (const sequence of acknowledged) {
      if (consumer.sub.pending.has(sequence)) releaseMessage(context, consumer, sequence);
    }
  }
  commitAcks(context, channel, consumer, { acknowledged, exhausted });
  return { kind: "done" };
}

/** Establishes the invariant on a new leader, before it finds the keys. Returns whether it has queued messages. */
export function resumeUnfinished(context: Context, consumer: Consumer): boolean {
  const { sub, sub: { channel, pending }, group, dispatch } = consumer;
  if (!removesAcked(channel) || !proposesAcks(consumer) || !channel.stream.index.isComplete) return false;
  const unfinished = unfinishedUpTo(channel, consumer, group.lastSent);
  const lost = firstOfEachKey(channel, consumer, unfinished).filter((sequence) => !pending.has(sequence));
  for (const sequence of lost) queueRedelivery(consumer, sequence, 0);
  if (lost.length > 0) {
    dispatch.pendingFloor = 0;
    context.emit({ kind: "sent", subscription: sub, sequences: lost });
  }
  for (const sequence of pendingInOrder(sub)) {
    if (isFinished(consumer, sequence)) releaseMessage(context, consumer, sequence);
  }
  return lost.length > 0;
}

/** An exhausted message is also pending after a reset, or for a new consumer, until it reaches `max_deliver` again. */
function isFinished(consumer: Consumer, sequence: Sequence): boolean {
  return hasAcknowledged(consumer, sequence) ||
    (hasExhausted(consumer, sequence) && isExhausted(consumer.sub, sequence));
}

/** With ordering by key, a key's later messages wait without being pending. */
function firstOfEachKey(
  { stream: { index } }: IndexedChannel,
  { config }: Consumer,
  sequences: Sequence[],
): Sequence[] {
  const { order_by: positions } = config;
  if (positions === undefined) return sequences;
  const seen = new Set<string>();
  return sequences.filter((sequence) => {
    const subject = index.subjectAt(sequence);
    const key = subject && keyOf(subject.bytes, positions);
    return key !== undefined && !seen.has(key) && seen.add(key).has(key);
  });
}
