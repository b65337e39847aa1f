/**
 * Recognizes that the origin of a mirror or source was deleted and created again, which its sequences need not show. All
 * times are the origin's own, so the clocks of the two sides need not agree.
 */
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { type Micros, microsFromNanos } from "../../../streaming/mod.ts";

export interface OriginHistory {
  /** The stream had not been created before this time, and holds no older message. 0 if there is no such time. */
  readonly since: Nanos;
  /** The first sequence that it holds or will hold. */
  readonly first: Sequence;
}

export interface OriginFacts {
  readonly created: Nanos;
  readonly isMirror: boolean;
  readonly first: Sequence;
  /** `undefined` if the stream is empty. */
  readonly firstTime: Nanos | undefined;
}

/** A restored stream and a mirror can hold messages from before their creation, under the same sequences as before. */
export function historyOf({ created, isMirror, first, firstTime }: OriginFacts): OriginHistory {
  if (firstTime === undefined) return { since: isMirror ? 0n : created, first };
  return { since: firstTime < created ? firstTime : created, first };
}

/**
 * Whether the origin uses sequences up to `position` for other messages than those that were copied. `time`: when it
 * stored the last of those; 0 if that is not known.
 */
export function isRecreated(history: OriginHistory | undefined, position: Sequence, time: Micros): boolean {
  if (history === undefined || position === 0 || time === 0) return false;
  return history.first <= position && microsFromNanos(history.since) > time;
}

/**
 * Whether an origin that ends before the copy's position holds no message, so that a copy from its beginning repeats
 * none. An empty mirror may still receive the former messages.
 */
export function holdsOnlyNewMessages(history: OriginHistory | undefined, last: Sequence): boolean {
  return history !== undefined && history.since > 0n && (last === 0 || history.first > last);
}

/** What a copy knows of the time at which the origin stored the message at its position. */
export interface CopiedTime {
  /** 0 if it is not known. */
  readonly time: Micros;
  /** `latest`: the latest time of all copied messages, which is later if the origin's clock was set back. */
  readonly kind: "exact" | "latest" | "lower bound";
}

/** A restore can separate equal timestamps by a few nanoseconds each. */
const TIME_TOLERANCE: Micros = 1_000;

/**
 * Whether the message that the origin holds at the position is not the one that was copied. This recognizes a new stream
 * whatever its clock says. `hasLostConsumer`: the origin lacked the copy's durable consumer, which a clock does not explain.
 */
export function isOtherMessage(held: Nanos | undefined, { time, kind }: CopiedTime, hasLostConsumer: boolean): boolean {
  if (held === undefined || time === 0 || kind === "lower bound") return false;
  const later = microsFromNanos(held) - time;
  return later > TIME_TOLERANCE || (-later > TIME_TOLERANCE && (kind === "exact" || hasLostConsumer));
}
