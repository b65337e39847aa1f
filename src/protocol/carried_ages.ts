/**
 * Carries the ages of a channel's messages to another server, which keeps their timestamps: a restore's target, or a mirror.
 *
 * The sender says what each clock that has stamped a message would show now. The receiver gives its channel one mark for
 * each of them. For example, messages 1 to 5 were stamped by a clock that was 60 s ahead, and later ones by a right one. At
 * 12:00:00 the sender says "12:01:00 from 1, 12:00:00 from 6". Message 5 with the timestamp 11:59:00 is then 120 s old on
 * both servers, whatever the receiver's clock shows. The time in transit is not counted, so an age is never too high.
 */
import { ClockSteps } from "./clock_steps.ts";
import { Ages, ANY_TIME, decodeTimeMarks, encodeTimeMarks } from "./elapsed_time.ts";
import { type Millis, type Nanos, nanosFromMillis, type Sequence } from "./units.ts";

/**
 * Returns what the clock that has stamped a message showed when this process's monotonic clock showed 0, or `undefined` if
 * that is not known.
 */
export type StampClocks = (sequence: Sequence, timestamp: Nanos) => Nanos | undefined;

/** More than the most marks and steps take. */
const TEXT_MAX = 80_000;
const FORM =
  /^(-?\d{1,19}) (\d{1,16}) (\d{1,16}) ((?:\d{1,19}-\d{1,19}(?:,|(?= )))*) ((?:\d{1,16} -?\d{1,19} 0(?:,|$))*)$/;

/** Describes the messages from `first` to `last`, or as many of them as `marksMax` marks cover. */
export function encodeAges({ now, marks, steps }: Ages, first: Sequence, last: Sequence, marksMax = Infinity): string {
  const all = marks.filter((mark, i) => mark.first <= last && (marks[i + 1]?.first ?? Infinity) > first);
  const end = Math.min(last, (all[marksMax]?.first ?? Infinity) - 1);
  const isMarked = (all[0]?.first ?? Infinity) <= first;
  const own = all.slice(0, marksMax).map((mark) => ({ ...mark, at: 0n }));
  return [now, first, end, isMarked ? "" : steps.closed(), encodeTimeMarks(own)].join(" ");
}

/** `now` is the monotonic time at which the text has arrived. Returns `undefined` unless {@link encodeAges} wrote it. */
export function stampClocksIn(text: string, now: Millis): StampClocks | undefined {
  const match = text.length > TEXT_MAX ? null : FORM.exec(text);
  if (match === null) return undefined;
  const [, elapsed = "", first, last, steps = "", marks = ""] = match;
  const record = { since: 0n, delays: [], steps: new ClockSteps(steps, ANY_TIME, false) };
  const ages = new Ages(decodeTimeMarks(marks), record, BigInt(elapsed));
  const base = ages.now - nanosFromMillis(now);
  return (sequence, timestamp) =>
    sequence < Number(first) || sequence > Number(last) ? undefined : base + ages.offsetOf(sequence, timestamp);
}

/** Returns the text for a server that has only one clock, which shows `now`. */
export function agesOfOneClock(now: Nanos, last: Sequence): string {
  return encodeAges(new Ages([], undefined, now), 0, last);
}
