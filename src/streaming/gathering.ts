/**
 * Streams of many subjects: which of their messages stay. Decided as each message comes, equally on all replicas, and again when
 * a server alone reads its store: limits need no record of what they removed.
 */
import { readTtl, type StreamConfig } from "../protocol/jetstream/mod.ts";
import type { ByteRun } from "../protocol/bytes.ts";
import type { MessageParts } from "../protocol/message_headers.ts";
import type { Millis, Sequence } from "../protocol/units.ts";
import { resumeConsumers } from "./consumers.ts";
import type { Context } from "./context.ts";
import type { Channel, Stream } from "./state.ts";
import type { Subject } from "./subject.ts";
import type { SubjectIndex } from "./subject_index.ts";

/** What comes to a stream. */
export interface Arrival {
  readonly subject: ByteRun;
  readonly size: number;
  /** It takes the place of all before it, or of those of its subject: `all` or `sub`. */
  readonly rollup?: string | undefined;
  /** When it goes by itself (wall time). */
  readonly goneAt?: Millis | undefined;
}

/** A time that does not come. */
const NEVER: Millis = Number.MAX_SAFE_INTEGER;

/** When a message goes that was published at `time`; `undefined`: with all others of its age. */
export function goneAt(ttl: string | undefined, time: Millis): Millis | undefined {
  const stays = ttl === undefined ? undefined : readTtl(ttl);
  return stays === undefined ? undefined : Math.min(time + stays, NEVER);
}

/** A message that had to go. */
export interface Removed {
  readonly sequence: Sequence;
  readonly name: ByteRun;
  readonly size: number;
}

/** What nats-server adds to a message in its accounts: more where it has headers. */
const OVERHEAD = 30;
const HEADERS_OVERHEAD = 4;

/** What a stored message counts in the stream's bytes. */
export function sizeOf(
  { subjectStart, subjectEnd, headersStart, headersEnd, dataStart, dataEnd }: MessageParts,
): number {
  const headers = headersEnd - headersStart;
  const overhead = headers === 0 ? OVERHEAD : OVERHEAD + HEADERS_OVERHEAD;
  return subjectEnd - subjectStart + headers + dataEnd - dataStart + overhead;
}

export type StreamLimits = Pick<
  StreamConfig,
  "max_msgs" | "max_bytes" | "max_msgs_per_subject" | "discard" | "discard_new_per_subject"
>;

/** Why there is no room for the message; `undefined`: there is, or it is made. */
export function lackOfRoom(
  index: SubjectIndex,
  limits: StreamLimits,
  { subject: name, size }: Arrival,
): string | undefined {
  if (limits.discard !== "new") return undefined;
  const { max_msgs: most, max_bytes: mostBytes, max_msgs_per_subject: mostOfSubject } = limits;
  const subject = index.subject(name);
  const isSubjectFull = subject !== undefined && mostOfSubject > 0 && subject.count >= mostOfSubject;
  if (isSubjectFull && limits.discard_new_per_subject === true) return "maximum messages per subject exceeded";
  if (most > 0 && index.size >= most && !isSubjectFull) return "maximum messages exceeded";
  // A full subject gives the place of its oldest message.
  const freed = isSubjectFull ? index.sizeAt(subject.first) : 0;
  return mostBytes > 0 && index.bytes - freed + size > mostBytes ? "maximum bytes exceeded" : undefined;
}

/** Takes a message in, and answers which ones it pushes out. */
export function take(index: SubjectIndex, limits: StreamLimits, sequence: Sequence, arrival: Arrival): Removed[] {
  const { rollup } = arrival;
  const subject = index.add(sequence, arrival.subject, arrival.size);
  if (arrival.goneAt !== undefined) index.ending.add(sequence, arrival.goneAt, index);
  const removed: Removed[] = [];
  if (rollup === "all") removeAll(index, index.sequences().filter((each) => each !== sequence), removed);
  if (rollup === "sub") removeAll(index, subject.sequences.filter((each) => each !== sequence), removed);
  limitSubject(index, limits, subject, removed);
  limitAll(index, limits, removed);
  return removed;
}

/** Puts limits in force that are new. */
export function limit(index: SubjectIndex, limits: StreamLimits): Removed[] {
  const removed: Removed[] = [];
  if (limits.max_msgs_per_subject > 0) {
    for (const subject of index.subjects()) limitSubject(index, limits, subject, removed);
  }
  limitAll(index, limits, removed);
  return removed;
}

function limitSubject(
  index: SubjectIndex,
  { max_msgs_per_subject: most }: StreamLimits,
  subject: Subject,
  removed: Removed[],
) {
  // One at least is left of it.
  while (most > 0 && subject.count > most) remove(index, subject.first, removed);
}

function limitAll(
  index: SubjectIndex,
  { discard, max_msgs: most, max_bytes: mostBytes }: StreamLimits,
  removed: Removed[],
) {
  if (discard !== "old") return;
  while ((most > 0 && index.size > most) || (mostBytes > 0 && index.bytes > mostBytes && index.size > 0)) {
    remove(index, index.first, removed);
  }
}

function removeAll(index: SubjectIndex, sequences: readonly Sequence[], removed: Removed[]): void {
  for (const sequence of sequences) remove(index, sequence, removed);
}

function remove(index: SubjectIndex, sequence: Sequence, removed: Removed[]): void {
  const gone = index.remove(sequence);
  if (gone !== undefined) removed.push({ sequence, ...gone });
}

/** Limits that were in force up to some message. */
export interface FormerLimits {
  readonly upTo: Sequence;
  readonly limits: StreamLimits;
}

/** Takes in once more what a store holds, in order, and comes to what was left of it; `isGone`: for another reason than limits. */
export class Replay {
  readonly #stream: Stream;
  readonly #isGone: (sequence: Sequence, subject: ByteRun) => boolean;
  /** How many of the stream's former limits are over. */
  #former = 0;
  #limits: StreamLimits;

  /** `known`: the index knows already what was left up to this message, as its limits were then. */
  constructor(stream: Stream, isGone: (sequence: Sequence, subject: ByteRun) => boolean, known: Sequence = 0) {
    this.#stream = stream;
    this.#isGone = isGone;
    while ((stream.former[this.#former]?.upTo ?? Infinity) < known) this.#former++;
    this.#limits = stream.former[this.#former]?.limits ?? stream.config;
  }

  take(sequence: Sequence, arrival: Arrival): void {
    this.#goTo(sequence);
    if (!this.#isGone(sequence, arrival.subject)) take(this.#stream.index!, this.#limits, sequence, arrival);
  }

  end(): void {
    this.#goTo(Infinity);
    this.#stream.index!.isComplete = true;
  }

  /** Puts in force what was before the message came, one after the other. */
  #goTo(sequence: Sequence): void {
    const { former, config, index } = this.#stream;
    while (this.#former < former.length && former[this.#former]!.upTo < sequence) {
      this.#limits = former[++this.#former]?.limits ?? config;
      limit(index!, this.#limits);
    }
  }
}

/** What is before the stream's first message is not needed by anybody: stores may forget it. */
export function trim(context: Context, channel: Channel, ordered = false): void {
  const { index } = channel.stream ?? {};
  if (index !== undefined) trimTo(context, channel, index.first || channel.last + 1, ordered);
}

/** As {@link trim}, where its first message is known: what comes next may have been judged already. */
export function trimTo(context: Context, channel: Channel, first: Sequence, ordered = false): void {
  if (channel.stream?.index?.isComplete !== true) return;
  if (first < channel.expiredBefore || (first === channel.expiredBefore && !ordered)) return;
  channel.expiredBefore = first;
  context.emit({ kind: "trim", channel: channel.name, first, ordered });
}

/** All messages of a stream have been read back: its consumers can be served. */
export function replayed(context: Context, channel: Channel): void {
  resumeConsumers(context, channel);
  trim(context, channel);
  context.askMore(channel);
}
