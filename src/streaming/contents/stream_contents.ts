/**
 * The messages that a stream holds: their sequences, subjects and sizes, without their bytes. Retention and the API
 * work against this interface. A store holds the bytes, and may still hold those of messages that were removed here.
 *
 * - `ChannelContents` backs a stream that STAN clients also use as a channel: one subject, consecutive sequences.
 * - `SubjectIndex` backs every other stream.
 */
import type { ByteRun } from "../../protocol/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";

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

export interface StreamContents {
  /** `false` while the messages are yet to be read from the store: nothing may be concluded from what is missing. */
  readonly isComplete: boolean;
  /** The number of messages. */
  readonly size: number;
  /** The sum of their sizes, counted as nats-server counts them. */
  readonly bytes: number;
  /** The oldest message; 0 when there is none. */
  readonly first: Sequence;
  /** The number of subjects that have messages. */
  readonly subjectCount: number;

  has(sequence: Sequence): boolean;
  /** Returns 0 when there is no such message. */
  sizeAt(sequence: Sequence): number;
  /** Returns `undefined` when the subject has no messages. */
  subject(name: string | ByteRun): SubjectMessages | undefined;
  /** Returns the subjects that match `pattern` and have messages. */
  subjects(pattern?: string): Iterable<SubjectMessages>;
  /** Returns the last message whose subject matches, or 0. */
  lastOf(pattern: string): Sequence;
  /** Returns the first message at or after `from` whose subject matches, or 0. */
  firstOf(pattern: string, from: Sequence): Sequence;
  /** Visits the messages at or after `from` in order, until `visitor` returns `false`. It must not change them. */
  visitSequences(from: Sequence, visitor: (sequence: Sequence) => boolean): void;

  /** Adds a message under the stream's next sequence. */
  add(sequence: Sequence, name: string | ByteRun, size: number): SubjectMessages;
  /** Returns `undefined` when there is no such message. */
  remove(sequence: Sequence): RemovedMessage | undefined;
  removeBefore(sequence: Sequence): void;
}
