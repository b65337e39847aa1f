/**
 * Work-queue and interest retention. A work queue keeps a message until one consumer has acknowledged it, and an
 * interest stream until all matching consumers have. Only the leader tracks acks, so it proposes the removals.
 */
import type { RemoveAcknowledged } from "../../protocol/operations.ts";
import type { Outcome } from "../../protocol/outcomes.ts";
import { refused } from "../../protocol/outcomes.ts";
import { Text } from "../../protocol/errors.ts";
import type { ByteRun } from "../../protocol/bytes.ts";
import { sequencesIn } from "../../protocol/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  allConsumersOf,
  type Channel,
  type Consumer,
  type Context,
  cursorOf,
  mayBeHeld,
  mayHaveExhausted,
  ordersByKey,
  startOf,
  type Stream,
  type StreamLimits,
} from "../core/mod.ts";
import { type Arrival, isStrict, type Removed, take, trim } from "./retention.ts";
import { addSchedule, updateSchedules } from "./schedules.ts";
import type { Subject } from "../contents/mod.ts";

/** Whether the stream retains a new message on this subject. */
export function isOfInterest(channel: Channel, subject: ByteRun): boolean {
  if (channel.stream!.config.retention !== "interest") return true;
  return allConsumersOf(channel).some(subject, ({ config }) => config.direct !== true);
}

const NO_LIMITS: StreamLimits = { max_msgs: -1, max_bytes: -1, max_msgs_per_subject: -1, discard: "old" };

/**
 * Adds a message to an indexed stream and applies its retention. A message that no consumer is interested in only takes
 * a sequence, and its rollup applies. `removed` collects the removed messages, for a rollback.
 */
export function retainArrival(channel: Channel, sequence: Sequence, arrival: Arrival, removed?: Removed[]): void {
  const stream = channel.stream!;
  const index = stream.index!;
  const isWanted = isOfInterest(channel, arrival.subject);
  if (stream.schedules !== undefined) updateSchedules(stream, arrival, removed);
  take(index, isWanted || !isStrict(stream) ? stream.config : NO_LIMITS, sequence, arrival, removed);
  if (arrival.goneAt !== undefined) index.ending.add(sequence, arrival.goneAt, index);
  addSchedule(stream, sequence, arrival);
  const gone = isWanted ? undefined : index.remove(sequence);
  if (gone !== undefined) removed?.push({ sequence, ...gone });
}

/** Returns the messages among `candidates`, or among all, that retention no longer keeps, in ascending order. */
export function findRemovable(channel: Channel, candidates?: Iterable<Sequence>): Sequence[] {
  const { index } = channel.stream!;
  const gone: Sequence[] = [];
  if (candidates === undefined) {
    index!.visit(0, (sequence, subject) => {
      if (!isNeeded(channel, sequence, subject)) gone.push(sequence);
      return true;
    });
    return gone;
  }
  for (const sequence of candidates) {
    const subject = index!.subjectAt(sequence);
    if (subject !== undefined && !isNeeded(channel, sequence, subject)) gone.push(sequence);
  }
  return gone.sort((a, b) => a - b);
}

/** Whether retention keeps the message. */
export function isNeeded(channel: Channel, sequence: Sequence, subject: Subject): boolean {
  const { stream } = channel;
  const someTaker = (test: (consumer: Consumer) => boolean) =>
    allConsumersOf(channel).some(
      subject.bytes,
      (each, selection) => test(each) && each.config.direct !== true && selection.isCurrent(sequence),
    );
  if (stream!.config.retention === "workqueue") {
    if (stream!.exhausted.has(sequence)) return true;
    // A consumer has not processed the messages before its start.
    return !someTaker((each) => sequence >= startOf(each.config) && isDoneBy(each, sequence, subject));
  }
  // Only a late ack releases an exhausted message. It outlives its consumer, so that an operator can still read it.
  const isAckedLate = ({ dispatch }: Consumer) => dispatch.exhausted.get(sequence) === "acked late";
  if (stream!.exhausted.has(sequence) && !someTaker(isAckedLate)) return true;
  return someTaker((each) => !isDoneBy(each, sequence, subject));
}

function isDoneBy(consumer: Consumer, sequence: Sequence, subject: Subject): boolean {
  return sequence <= cursorOf(consumer) && !consumer.sub.pending.has(sequence) &&
    !mayHaveExhausted(consumer, sequence) && !(ordersByKey(consumer) && mayBeHeld(consumer, sequence, subject.bytes));
}

/** Removes acknowledged or expired messages, and marks those that reached `max_deliver` as retained. */
export function removeAcked(context: Context, operation: RemoveAcknowledged): Outcome {
  const channel = context.state.channels.get(operation.channel);
  const { index, exhausted } = channel?.stream ?? {};
  if (index === undefined || channel!.incarnation !== operation.incarnation) return refused(Text.unknownChannel);
  index.removeAll(sequencesIn(operation.removed));
  for (const sequence of sequencesIn(operation.removed)) {
    index.ending.delete(sequence);
    exhausted!.delete(sequence);
  }
  for (const sequence of sequencesIn(operation.exhausted)) exhausted!.add(sequence);
  const { expiredBefore } = channel!;
  trim(context, channel!);
  if (channel!.expiredBefore > expiredBefore || operation.exhausted.length > 0) {
    for (const sequence of exhausted!) if (sequence < channel!.expiredBefore) exhausted!.delete(sequence);
  }
  if (operation.exhausted.length > 0) storeExhausted(context, channel!);
  return { kind: "done" };
}

/** The key of the metadata record that lists the retained messages. */
const EXHAUSTED_KEY = "spared";

function storeExhausted(context: Context, { name, stream }: Channel): void {
  context.emit({ kind: "metadata", channel: name, key: EXHAUSTED_KEY, text: [...stream!.exhausted].join(" ") });
}

/** Restores the retained messages from a channel's metadata records. */
export function restoreExhausted(stream: Stream, metadata: ReadonlyMap<string, string>): void {
  for (const word of (metadata.get(EXHAUSTED_KEY) ?? "").split(" ")) {
    if (word !== "") stream.exhausted.add(Number(word));
  }
}
