/**
 * The messages that a stream holds: their sequences, subjects and sizes, without their bytes. Retention and the API
 * work against this interface. A store holds the bytes, and may still hold those of messages that were removed here.
 *
 * - `ChannelContents` backs a stream that STAN clients also use as a channel: one subject, consecutive sequences.
 * - `SubjectIndex` backs every other stream.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { SubjectPatterns } from "./subject_patterns.ts";

/** The messages of one subject. Valid while the subject has at least one. */
export interface SubjectMessages {
  readonly name: string;
  /** In bytes. */
  readonly nameLength: number;
  readonly count: number;
  readonly first: Sequence;
  readonly last: Sequence;
  /** Returns the last message at or before `sequence`, or 0. */
  lastUpTo(sequence: Sequence): Sequence;
  /** Returns the first message at or after `sequence`, or 0. */
  firstFrom(sequence: Sequence): Sequence;
}

export interface RemovedMessage {
  readonly name: ByteRun;
  readonly size: number;
}

/** The messages in a node's store. */
export interface StoredRange {
  readonly first: Sequence;
  readonly count: number;
}

export interface StreamContents {
  /** Whether the sequences and the sizes are known. After a restart they must first be read from the store. */
  readonly isComplete: boolean;
  /** Whether at least the sequences are known. If not, a message that is missing here may still exist. */
  readonly knowsSequences: boolean;
  /** The subject of every message, present and future. If it is `undefined`, each stored message names its own. */
  readonly fixedSubject: string | undefined;
  /** The number of messages. */
  readonly size: number;
  /** The sum of their sizes, counted as nats-server counts them. */
  readonly bytes: number;
  /** The oldest message; 0 when there is none. */
  readonly first: Sequence;
  /** The number of subjects that have messages. */
  readonly subjectCount: number;
  /** When the next per-message TTL ends (wall time); `Infinity` if no message has one. */
  readonly nextExpiry: Millis;
  /**
   * The removals that the next checkpoint must list, because neither the first sequence nor other records show them.
   * `undefined` until a checkpoint assigns an empty array.
   */
  removals: Sequence[] | undefined;

  has(sequence: Sequence): boolean;
  /** Whether a message that was just read from the store still belongs to the stream. */
  retains(sequence: Sequence): boolean;
  /** Returns {@link size} without the messages that the node's store is known to have lost. */
  countReadable(stored: StoredRange): number;
  /** Returns the records that compaction must keep in the store. Later changes do not affect the result. */
  liveRecords(): Pick<StreamContents, "has">;
  /** Whether a copy of the store needs the record of this message: see {@link liveRecords}. */
  needsRecord(sequence: Sequence): boolean;
  /** Returns the first `most` sequences in `[from, to]` that have no message. `from` is not before {@link first}. */
  gaps(from: Sequence, to: Sequence, most: number): Sequence[];
  /** Returns `undefined` when there is no such message. */
  subjectAt(sequence: Sequence): SubjectMessages | undefined;
  /** Returns 0 when there is no such message. */
  sizeAt(sequence: Sequence): number;
  /** Returns `undefined` when the subject has no messages. */
  subject(name: string | ByteRun): SubjectMessages | undefined;
  /** Returns the subjects that match `pattern` and have messages. */
  subjects(pattern?: string): Iterable<SubjectMessages>;
  /** Returns each subject that matches one of the patterns once. Without patterns, all match. */
  subjectsOf(patterns: readonly string[]): Iterable<SubjectMessages>;
  /** Returns the last message whose subject matches, or 0. */
  lastOf(pattern: string): Sequence;
  /** Returns the first message at or after `from` whose subject matches, or 0. */
  firstOf(pattern: string, from: Sequence): Sequence;
  /** Visits the messages at or after `from` in order, until `visitor` returns `false`. It must not change them. */
  visitSequences(from: Sequence, visitor: (sequence: Sequence) => boolean): void;
  /** As {@link visitSequences}, for the matching messages in `[from, to]`. */
  visitMatching(
    patterns: SubjectPatterns,
    from: Sequence,
    to: Sequence,
    visitor: (sequence: Sequence) => boolean,
  ): void;
  /** Counts the matching messages at or after `from`. */
  countMatching(patterns: SubjectPatterns, from: Sequence): number;
  /** Does one step of a slow {@link countMatching} in advance. Returns where to continue, or 0 if nothing is left. */
  prepareCount(patterns: SubjectPatterns, from: Sequence): Sequence;

  /** Adds a message under the stream's next sequence. */
  add(sequence: Sequence, name: string | ByteRun, size: number): SubjectMessages;
  /** Returns `undefined` when there is no such message. */
  remove(sequence: Sequence): RemovedMessage | undefined;
  removeBefore(sequence: Sequence): void;
  /**
   * Returns how far a {@link removeBefore} towards `sequence` may go so that it costs no more than `most` single
   * removals.
   */
  endOfRemovalStep(sequence: Sequence, most: number): Sequence;
  /** The node's store begins at `first`. Contents whose first sequence is replicated ignore this. */
  followStore(first: Sequence): void;
}
