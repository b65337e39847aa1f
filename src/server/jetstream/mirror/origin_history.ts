/**
 * Recognizes that the origin of a mirror or source was deleted and created again, which its sequences need not show. All
 * times are the origin's own, so the clocks of the two sides need not agree.
 *
 * A copy records its origin's creation time before it stores a message, and any other creation time is another stream.
 * The times of messages decide only where that cannot: for a restored origin, for a mirror as the origin, and for a
 * position that an earlier release has stored.
 */
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { type CopiedTime, type Micros, microsFromNanos } from "../../../streaming/mod.ts";

export interface OriginHistory {
  /** The stream had not been created before this time, and holds no older message. 0 if there is no such time. */
  readonly since: Nanos;
  /** The first sequence that it holds or will hold. */
  readonly first: Sequence;
  /** 0 if it is not known, or if the stream is a mirror, whose sequences outlast it. */
  readonly created: Nanos;
  /** The sequence at which it began. 0 if it is not known, or if newer messages replace older ones by design. */
  readonly begin: Sequence;
}

/** A message of the origin. */
export interface HeldMessage {
  readonly sequence: Sequence;
  readonly time: Nanos;
  readonly subject: string;
  /** The CRC-32 of its data. */
  readonly checksum: number;
}

export interface OriginFacts {
  readonly created: Nanos;
  readonly isMirror: boolean;
  /** It has a limit per subject, or allows rollups. */
  readonly isCompacted: boolean;
  /** Its setting `first_seq`; 0 if it has none. */
  readonly configuredFirst: Sequence;
  readonly first: Sequence;
  /** `undefined` if the stream is empty. */
  readonly firstTime: Nanos | undefined;
}

/** A restored stream and a mirror can hold messages from before their creation, under the same sequences as before. */
export function historyOf(facts: OriginFacts): OriginHistory {
  const { isMirror, isCompacted, configuredFirst, first, firstTime } = facts;
  const created = isMirror ? 0n : facts.created;
  const since = firstTime === undefined ? created : firstTime < facts.created ? firstTime : facts.created;
  return { since, first, created, begin: isMirror || isCompacted ? 0 : configuredFirst || 1 };
}

/** Whether the origin is another stream than the one that was created at `known`, and was not restored from that. */
export function isOtherStream({ created, since }: OriginHistory, known: Micros): boolean {
  return known > 0 && created > 0n && microsFromNanos(created) !== known && since === created;
}

/** Returns how many messages the origin has removed before the copy could read them. */
export function missedCount(history: OriginHistory, position: Sequence, known: Micros): number {
  // A restore of an empty stream gives it a new creation time, but keeps its sequence.
  if (history.begin === 0 || position === 0 || history.first === position + 1) return 0;
  const next = isOtherStream(history, known) ? history.begin : Math.max(history.begin, position + 1);
  return Math.max(0, history.first - next);
}

/**
 * Whether the origin uses sequences up to `position` for other messages than those that were copied. `time`: when it
 * stored the last of those, and `known`: when it was created; each 0 if it is not known.
 */
export function isRecreated(history: OriginHistory, position: Sequence, time: Micros, known: Micros): boolean {
  if (time === 0 || (known > 0 && microsFromNanos(history.created) === known)) return false;
  return history.first <= position && microsFromNanos(history.since) > time;
}

/** A restore can separate equal timestamps by a few nanoseconds each. */
const TIME_TOLERANCE: Micros = 1_000;
/** The rounding of a copy's own records. A restored origin's clock may repeat a time, but hardly this closely. */
const TIME_PRECISION: Micros = 3;

/** Whether a message of the origin has the time of the one that was copied under its sequence. */
export function isSameMessage(held: Nanos | undefined, { time }: Pick<CopiedTime, "time">): boolean {
  return held !== undefined && time > 0 && Math.abs(microsFromNanos(held) - time) <= TIME_PRECISION;
}

/**
 * Whether the message that the origin holds at the position is not the one that was copied. This recognizes a new stream
 * whatever its clock says.
 */
export function isOtherMessage(held: Nanos | undefined, { time, kind }: CopiedTime): boolean {
  if (held === undefined || time === 0 || kind === "lower bound") return false;
  const later = microsFromNanos(held) - time;
  return later > TIME_TOLERANCE || (-later > TIME_TOLERANCE && kind === "exact");
}

interface CopiedTimes {
  /** The latest of all copied messages. A mirror forgets a time that was ahead and is corrected. */
  readonly time: Micros;
  readonly atPosition: CopiedTime;
}

/** Whether the time is later than that of every copied message. */
export function isNewer(held: Nanos, { time, atPosition }: CopiedTimes): boolean {
  return time > 0 && atPosition.kind !== "lower bound" && microsFromNanos(held) - time > TIME_TOLERANCE;
}
