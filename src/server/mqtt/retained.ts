/** The retained messages of an account: at most one record per subject, found through the stream's index. */
import { isHiddenFrom, type MqttMessage, natsPatternsOf } from "../../protocol/mqtt/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import { decodeRecord, encodeRecord, Kind } from "./records.ts";
import type { SessionLog } from "./session_log.ts";
import { SubjectPatterns } from "../../streaming/mod.ts";
import { hasWildcard, matches } from "../../protocol/subjects/subjects.ts";

const PREFIX = `${Kind.retained}.`;
/** The limit on the number of retained messages bounds the memory of subjects up to this length. */
const USUAL_SUBJECT = 256;

export class Retained {
  count = 0;
  /** The sum of {@link longSubjectMemoryOf} for all messages. */
  longSubjectBytes = 0;
  /** The bytes that have been read for new subscriptions, and wait for a commit to be sent with QoS 0. */
  unsentBytes = 0;
  readonly #log: SessionLog;
  /** The records that are not committed yet, by subject. */
  readonly #appended = new Map<string, Sequence>();
  /** Their data. A SUBSCRIBE reads it here, because a wait for the commit would stall all other requests. */
  readonly #uncommitted = new Map<Sequence, { readonly name: string; readonly data: Uint8Array }>();

  constructor(log: SessionLog) {
    this.#log = log;
  }

  /** Whether the stream's index lacks a change. */
  get hasUncommitted(): boolean {
    return this.#appended.size > 0;
  }

  /** Counts a record that the stream has. */
  recovered(name: string): void {
    this.#count(name.slice(PREFIX.length), 1);
  }

  has(subject: string): boolean {
    return this.sequenceOf(subject) > 0;
  }

  /** Returns what the stream counts for the subject's message; 0 before that is committed. */
  sizeOf(subject: string): number {
    const { index } = this.#log;
    const sequence = this.sequenceOf(subject);
    return index.has(sequence) ? index.sizeAt(sequence) : 0;
  }

  /** Replaces the subject's message, or deletes it if the payload is empty. `sender` is given if it gets no ack. */
  set(message: MqttMessage, sender?: object): void {
    const log = this.#log;
    const { subject, payload } = message;
    const previous = this.sequenceOf(subject);
    const isDeferred = sender !== undefined && payload.length > 0 && log.mayDefer;
    if (previous > 0) this.#discard(previous, subject, isDeferred);
    else if (payload.length === 0) return;
    // A full disk must not prevent a deletion. Otherwise it is appended, to be durable before the receipt that follows.
    if (payload.length === 0 && !log.isWritable) return log.commitRemovals();
    const [name, data] = [PREFIX + subject, encodeRecord({}, message)];
    const committed = () => {
      this.#uncommitted.delete(sequence);
      if (this.#appended.get(subject) === sequence) this.#appended.delete(subject);
    };
    const sequence = isDeferred ? log.appendDeferred(name, data, { sender, committed }) : log.append(name, data);
    this.#count(subject, 1);
    if (payload.length === 0) {
      this.#appended.delete(subject);
      return this.#discard(sequence, subject);
    }
    this.#appended.set(subject, sequence);
    this.#uncommitted.set(sequence, { name, data });
    if (!isDeferred) log.after(committed);
  }

  /** Returns the message of a record from {@link matching}, unless it is replaced or expired. Rejects with StoreFailed. */
  async read(sequence: Sequence): Promise<MqttMessage | undefined> {
    const log = this.#log;
    const pending = this.#uncommitted.get(sequence);
    if (pending !== undefined) {
      const { message } = decodeRecord(sequence, pending.name, pending.data);
      return this.sequenceOf(pending.name.slice(PREFIX.length)) === sequence && message?.lifetime !== 0
        ? message
        : undefined;
    }
    const name = log.isRemoving(sequence) ? undefined : log.index.subjectAt(sequence)?.name;
    if (name === undefined) return undefined;
    const message = (await log.read(sequence))?.message;
    if (message !== undefined && message.payload.length > 0 && message.lifetime !== 0) return message;
    // The message may have been replaced during the read, and must not be counted out twice.
    if (!log.isRemoving(sequence) && log.index.has(sequence)) this.#discard(sequence, name.slice(PREFIX.length));
  }

  #discard(sequence: Sequence, subject: string, isDeferred = false): void {
    if (isDeferred) this.#log.discardDeferred(sequence);
    else this.#log.discard(sequence);
    this.#count(subject, -1);
  }

  #count(subject: string, by: 1 | -1): void {
    this.count += by;
    this.longSubjectBytes += by * longSubjectMemoryOf(subject);
  }

  /**
   * Returns the oldest `most` records in `[from, end)` that match a filter's pattern. Without a pattern, all match. A caller
   * continues after the last one, so that its memory does not grow with the number of messages.
   */
  matching(pattern: string | undefined, from: Sequence, end: Sequence, most: number): Sequence[] {
    if (this.count === 0) return [];
    const isInRange = (sequence: Sequence) => sequence > 0 && sequence >= from && sequence < end;
    if (pattern !== undefined && !hasWildcard(pattern)) return [this.sequenceOf(pattern)].filter(isInRange);
    const { index } = this.#log;
    const patterns = pattern === undefined ? [">"] : natsPatternsOf(pattern);
    const isVisible = (subject: string) => pattern === undefined || !isHiddenFrom(pattern, subject);
    const sequences: Sequence[] = [];
    index.visitMatching(new SubjectPatterns(patterns.map((each) => PREFIX + each)), from, end - 1, (sequence) => {
      const subject = index.subjectAt(sequence);
      const isCurrent = subject?.last === sequence && !this.#log.isRemoving(sequence);
      if (isCurrent && isVisible(subject.name.slice(PREFIX.length))) sequences.push(sequence);
      return sequences.length < most;
    });
    if (sequences.length === most) return sequences;
    for (const [subject, sequence] of this.#appended) {
      const isMatch = isInRange(sequence) && patterns.some((each) => matches(each, subject)) && isVisible(subject);
      if (isMatch && !index.has(sequence)) sequences.push(sequence);
    }
    return sequences.sort((a, b) => a - b).slice(0, most);
  }

  sequenceOf(subject: string): Sequence {
    const sequence = this.#appended.get(subject) ?? this.#log.index.subject(PREFIX + subject)?.last ?? 0;
    return this.#log.isRemoving(sequence) ? 0 : sequence;
  }
}

/** Returns about what a long subject takes in the stream's index, or 0 for a usual one. */
export function longSubjectMemoryOf(subject: string): number {
  return subject.length > USUAL_SUBJECT ? 2 * subject.length : 0;
}
