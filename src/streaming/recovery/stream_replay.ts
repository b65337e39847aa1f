/**
 * Rebuilds the index of a stream from a standalone server's store: see `checkpoints.ts` for why the result is exact.
 */
import { Feature, supports } from "../../protocol/features.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import {
  applyScheduleRecords,
  beginEviction,
  type Channel,
  checkpoint,
  checkpointIfDue,
  checkpointRemovals,
  type Context,
  countUsage,
  endEviction,
  indexOf,
  type RecordedRemovals,
  recordSchedules,
  restateAll,
  type Stream,
  type StreamChannel,
  type StreamLimits,
  totalEvictions,
} from "../core/mod.ts";
import { resumeConsumers } from "../consumers/mod.ts";
import {
  addSchedule,
  type Arrival,
  encodeStreamRecord,
  hasDormantTtls,
  limit,
  recordOrigins,
  resume,
  retainArrival,
  type StreamSummary,
  take,
  trim,
  upgradeStream,
} from "../streams/mod.ts";
import type { SubjectIndex } from "../contents/mod.ts";
import { followRetention, legacyAcks, storeAcks, storeExhausted } from "../retention/mod.ts";
import { copyKey, retainOriginal } from "../delivery/mod.ts";
import { assert, required } from "../../protocol/assert.ts";

export class Replay {
  /** The stream was written by a release without checkpoints: retention is replayed for all of its messages. */
  readonly isLegacy: boolean;
  /** Retention is replayed for the messages after this one. */
  readonly replayAfter: Sequence;
  readonly #context: Context;
  readonly #channel: StreamChannel;
  readonly #stream: Stream;
  readonly #index: SubjectIndex;
  readonly #recorded: RecordedRemovals;
  readonly #first: Sequence;
  /** Whether the checkpoint records do not describe the rebuilt index and must be replaced. */
  readonly #mustRestate: boolean;
  #isReplaying = false;
  /** The number of the stream's former limits that have ended. */
  #former = 0;
  #limits: StreamLimits;

  /** `first`: the store's first message. With a summary, only the messages after it are to be given to {@link take}. */
  constructor(context: Context, channel: StreamChannel, first: Sequence, summary: StreamSummary | undefined) {
    const stream = this.#stream = channel.stream;
    const { isTorn, legacy } = this.#recorded = required(stream.recorded, "the stream's records");
    const { latest } = stream.checkpoints;
    const { last: checkpointed = 0 } = latest ?? {};
    const { last: summarized = 0 } = summary ?? {};
    this.#context = context;
    this.#channel = channel;
    this.#index = indexOf(stream);
    this.#first = Math.max(first, latest?.first ?? 0);
    this.isLegacy = latest === undefined;
    this.replayAfter = Math.max(checkpointed, summarized);
    // Without fsync, a checkpoint can outlive messages whose sequences are about to be used again.
    this.#mustRestate = this.isLegacy || isTorn || legacy.keys.length > 0 || legacy.formerLimits.length > 0 ||
      checkpointed > channel.last || summarized > checkpointed;
    while ((legacy.formerLimits[this.#former]?.upTo ?? Infinity) < this.replayAfter) this.#former++;
    this.#limits = legacy.formerLimits[this.#former]?.limits ?? stream.config;
    if (summary !== undefined) this.#resume(summary);
    if (stream.schedules !== undefined) stream.schedules.unrecorded = new Set();
  }

  #resume(summary: StreamSummary): void {
    const { removed, legacy } = this.#recorded;
    const index = this.#index;
    resume(this.#stream, summary);
    index.removeBefore(this.#first);
    const gone: Sequence[] = [];
    index.visit(0, (sequence, subject) => {
      if (removed.has(sequence) || legacy.has(sequence, subject.bytes)) gone.push(sequence);
      return true;
    });
    for (const sequence of gone) index.remove(sequence);
  }

  /** Takes the stored messages in ascending order. `time` is when the message was published. */
  take(sequence: Sequence, arrival: Arrival, time: Millis): void {
    const { removed, legacy } = this.#recorded;
    const index = this.#index;
    if (sequence > this.replayAfter) this.#advanceTo(sequence);
    if (sequence < this.#first || removed.has(sequence) || legacy.has(sequence, arrival.subject)) return;
    if (!this.#isReplaying) index.add(sequence, arrival.subject, arrival.size);
    else if (!this.isLegacy) return retainArrival(this.#channel, sequence, arrival);
    else {
      this.#expire(time);
      take(index, this.#limits, sequence, arrival);
    }
    if (arrival.goneAt !== undefined) index.ending.add(sequence, arrival.goneAt, index);
    addSchedule(this.#stream, sequence, arrival);
  }

  /** Messages whose TTL had ended must not count against the limits and push out live ones. */
  #expire(time: Millis): void {
    if (hasDormantTtls(this.#stream)) return;
    for (const sequence of this.#index.ending.due(time)) {
      this.#index.remove(sequence);
      this.#index.ending.delete(sequence);
    }
  }

  /** Puts the limits in force that applied when `sequence` was published. */
  #advanceTo(sequence: Sequence): void {
    const { formerLimits } = this.#recorded.legacy;
    const { config } = this.#stream;
    if (!this.#isReplaying) {
      this.#isReplaying = true;
      this.#index.removals = this.#mustRestate ? undefined : [];
      // A crash can separate an update's new limits from the checkpoint that follows them.
      if (!this.isLegacy && !config.sealed) limit(this.#index, this.#limits);
    }
    while (this.#former < formerLimits.length && formerLimits[this.#former]!.upTo < sequence) {
      this.#limits = formerLimits[++this.#former]?.limits ?? config;
      limit(this.#index, this.#limits);
    }
  }

  /**
   * Drops what was taken, for a stream that goes offline. Nothing has been recorded, so the next start begins again.
   * `storedBytes` count against the storage limits meanwhile.
   */
  abandon(storedBytes: number): void {
    const stream = this.#stream;
    assert(!this.#index.isComplete, "only an incomplete index is abandoned");
    this.#index.clear();
    this.#index.removals = undefined;
    countUsage(this.#context.state, stream, storedBytes);
  }

  /**
   * All messages were given: completes the index, and expires those before `firstYoung`. The effects must be durable
   * before the next publish.
   */
  end(firstYoung: Sequence = 0): void {
    const context = this.#context;
    const channel = this.#channel;
    const stream = this.#stream;
    const index = this.#index;
    this.#advanceTo(Infinity);
    index.removeBefore(channel.expiredBefore);
    applyScheduleRecords(stream, this.#recorded.schedules);
    recordSchedules(context, channel);
    index.isComplete = true;
    if (stream.isOffline === true) stream.isOffline = false;
    if (this.isLegacy) index.removeAll(legacyAcks(channel));
    stream.recorded = undefined;
    if (index.size > 0 && index.first < firstYoung) {
      const size = beginEviction(channel);
      index.removeBefore(firstYoung);
      endEviction(channel, size);
      totalEvictions(context.evictions, stream, true);
    }
    // The next recovery takes no position from a message before this checkpoint, so the positions must precede it.
    recordOrigins(context, channel, stream.origins.keys());
    if (this.#mustRestate) this.#restate();
    else this.#checkpoint();
    upgradeStream(context, channel);
    countUsage(context.state, stream);
    for (const original of this.#recorded.deadLetters) {
      retainOriginal(context, channel, original);
      context.emit({ kind: "metadata", channel: channel.name, key: copyKey(original), text: undefined });
    }
    replayed(context, channel);
  }

  /** If the replay has only added a few messages, the next one can repeat that, and the start writes nothing. */
  #checkpoint(): void {
    // The stream's rules are about to be upgraded.
    if (!supports(this.#stream, Feature.replicatedLimits)) return checkpoint(this.#context, this.#channel);
    checkpointRemovals(this.#context, this.#channel);
    checkpointIfDue(this.#context, this.#channel);
  }

  #restate(): void {
    const { name: channel } = this.#channel;
    const { keys, formerLimits } = this.#recorded.legacy;
    restateAll(this.#context, this.#channel);
    for (const key of keys) this.#context.emit({ kind: "metadata", channel, key, text: undefined });
    if (formerLimits.length === 0) return;
    this.#context.emit({ kind: "metadata", channel, key: STREAM_KEY, text: encodeStreamRecord(this.#stream) });
  }
}

/** The index is complete: the stream's consumers can be served. */
function replayed(context: Context, channel: Channel): void {
  resumeConsumers(context, channel);
  // Recovery may have dropped acks of lost messages, and a crash may have separated acks from their removals.
  storeExhausted(context, channel);
  for (const consumer of channel.consumers.values()) storeAcks(context, consumer);
  followRetention(context, channel);
  trim(context, channel);
  context.askMore(channel);
}
