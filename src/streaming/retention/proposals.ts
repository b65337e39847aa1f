/**
 * Builds the leader's operations for retention.
 *
 * Where the log has no acks yet, they are inferred from a consumer's cursor and pending messages. That happens once for
 * each consumer of an interest stream, and continually while a member's release has no `commit acks`.
 */
import type { Operation } from "../../protocol/operations/operations.ts";
import { runsOf, runsOfSet } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import {
  allConsumersOf,
  type Channel,
  type Consumer,
  type Context,
  cursorOf,
  type IndexedChannel,
  mayBeHeld,
  ordersByKey,
  removesAcked,
  startOf,
} from "../core/mod.ts";
import { lacksAcks } from "./acks.ts";
import { commitsAcks, isWorkQueue, retains, selectedBy } from "./evidence.ts";

/** Bounds the size of an operation. */
const SEQUENCES_MAX = 100_000;

export interface FinishedMessages {
  readonly acknowledged: readonly Sequence[];
  /** The messages that have reached `max_deliver`. */
  readonly exhausted: readonly Sequence[];
}

/**
 * Returns the operations for the messages that consumers have finished, by subscription id. `checksAll` adds what a
 * "propose retention" effect asks for. The stream's index must be complete.
 */
export function retentionOperations(
  context: Context,
  channel: Channel,
  finished: ReadonlyMap<number, FinishedMessages>,
  checksAll: boolean,
): Operation[] {
  if (!removesAcked(channel)) return [];
  const about = { channel: channel.name, incarnation: channel.incarnation };
  const all = [...finished.values()];
  if (!commitsAcks(context, channel)) {
    const acknowledged = all.flatMap((each) => each.acknowledged);
    const removed = isWorkQueue(channel)
      ? acknowledged
      : inferUnneeded(channel, checksAll ? channel.stream.index.sequences() : acknowledged);
    return inParts({ acknowledged: removed, exhausted: all.flatMap((each) => each.exhausted) })
      .map(({ acknowledged: removed, exhausted }) => ({ kind: "remove messages", ...about, removed, exhausted }));
  }
  const imports = checksAll && !isWorkQueue(channel) ? [...channel.consumers.values()].filter(lacksAcks) : [];
  return [
    ...imports.map((each): Operation => ({ kind: "import acks", ...about, ...inferAcks(channel, each) })),
    ...[...finished].flatMap(([subscriptionId, each]) =>
      inParts(each).map((part): Operation => ({ kind: "commit acks", ...about, subscriptionId, ...part }))
    ),
  ];
}

/** Returns the ranges for each operation. The exhausted messages come first, because an ack may follow for them. */
function inParts({ acknowledged, exhausted }: FinishedMessages): FinishedMessages[] {
  return [
    ...rangesInParts(exhausted).map((ranges) => ({ acknowledged: [], exhausted: ranges })),
    ...rangesInParts(acknowledged).map((ranges) => ({ acknowledged: ranges, exhausted: [] })),
  ];
}

function rangesInParts(sequences: readonly Sequence[]): Sequence[][] {
  const ascending = [...new Set(sequences)].sort((a, b) => a - b);
  const length = Math.ceil(ascending.length / SEQUENCES_MAX);
  return Array.from({ length }, (_, i) => runsOf(ascending.slice(i * SEQUENCES_MAX, (i + 1) * SEQUENCES_MAX)));
}

function hasPassed(consumer: Consumer, sequence: Sequence, subject: ByteRun): boolean {
  return sequence <= cursorOf(consumer) && !consumer.sub.pending.has(sequence) &&
    !(ordersByKey(consumer) && mayBeHeld(consumer, sequence, subject));
}

/**
 * Returns the acknowledged messages of a work queue from a release without checkpoints, whose only record of an ack is
 * the consumer's cursor and pending messages. A consumer with `max_deliver` also passes failed messages, so it is skipped.
 */
export function legacyAcks(channel: Channel): Sequence[] {
  if (!removesAcked(channel) || !isWorkQueue(channel)) return [];
  const { index, exhausted } = channel.stream;
  const consumers = [...channel.consumers.values()].filter((each) =>
    retains(each) && (each.config.max_deliver ?? -1) <= 0
  );
  return consumers.flatMap((consumer) =>
    selectedBy(consumer).between(startOf(consumer.config) - 1, cursorOf(consumer)).filter((sequence) => {
      const subject = index.subjectAt(sequence)?.bytes;
      return subject !== undefined && !exhausted.has(sequence) && hasPassed(consumer, sequence, subject);
    })
  ).sort((a, b) => a - b);
}

function inferUnneeded(channel: IndexedChannel, candidates: readonly Sequence[]): Sequence[] {
  const { index, exhausted } = channel.stream;
  const consumers = allConsumersOf(channel);
  return candidates.filter((sequence) => {
    const subject = index.subjectAt(sequence)?.bytes;
    return subject !== undefined && !exhausted.has(sequence) && !consumers.some(
      subject,
      (each, selection) => retains(each) && selection.isCurrent(sequence) && !hasPassed(each, sequence, subject),
    );
  });
}

/** It is not known which consumer has exhausted a message, so each one that can have done so must acknowledge it. */
function inferAcks({ stream: { index, exhausted: retained } }: IndexedChannel, consumer: Consumer) {
  const { sub, dispatch } = consumer;
  const upTo = cursorOf(consumer);
  const selection = selectedBy(consumer);
  const holds = (test: (sequence: Sequence, subject: ByteRun) => boolean) => (sequence: Sequence) => {
    const subject = index.subjectAt(sequence)?.bytes;
    return subject !== undefined && sequence <= upTo && selection.wants(subject) && test(sequence, subject);
  };
  const exhausted = new Set([...retained, ...dispatch.undeliverable].filter(holds((each) => !sub.pending.has(each))));
  const lowest = sub.pending.keys().reduce((least, each) => Math.min(least, each), upTo + 1);
  const open = selection.between(lowest - 1, upTo).filter(
    holds((each, subject) => !hasPassed(consumer, each, subject)),
  );
  const unacknowledged = runsOfSet(new Set([...open, ...exhausted]));
  return { subscriptionId: sub.id, upTo, unacknowledged, exhausted: runsOfSet(exhausted) };
}
