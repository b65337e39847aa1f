/** Applies the operations of the elapsed time, which `protocol/elapsed_time.ts` describes. */
import {
  Ages,
  decodeTimeMarks,
  decodeTimeRecord,
  encodeTimeMarks,
  MARK_KEY_PREFIX,
  sinceOf,
  type TimeMark,
} from "../../protocol/elapsed_time.ts";
import { Text } from "../../protocol/errors.ts";
import { MILLISECOND } from "../../protocol/jetstream/core.ts";
import type { MarkTime, Publish, SetTime } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { assert, required } from "../../protocol/assert.ts";
import type { IdCutoff } from "../contents/mod.ts";
import type { Channel, Context, State, StreamChannel } from "../core/mod.ts";

/** Beyond this many marks two are merged, which can only prolong lifetimes. */
export const MARKS_MAX = 1_024;

export function setTime({ state }: Context, operation: SetTime): Outcome {
  const [before, record] = [state.time, decodeTimeRecord(operation.record)];
  if (record === undefined) return refused("the record of the time is invalid");
  const elapsed = before !== undefined && before.elapsed > record.elapsed ? before.elapsed : record.elapsed;
  const highest = before?.highest !== undefined && before.highest > (record.highest ?? before.highest - 1n)
    ? before.highest
    : record.highest;
  state.time = { ...record, elapsed, since: sinceOf(before, record), highest };
  return { kind: "done" };
}

/** Whether the channel's next message needs a mark to have this offset. */
export function needsMark(
  { timeMarks, last }: Pick<Channel, "timeMarks" | "last">,
  offset: Nanos,
  since: Nanos,
): boolean {
  const mark = timeMarks.at(-1) ?? { first: 0, offset: 0n, at: 0n };
  // A power loss without fsync can leave a mark beyond the messages.
  return mark.offset !== offset || mark.at < since || mark.first > last + 1;
}

export function markTime(context: Context, { channel: name, offset, at, closes }: MarkTime): Outcome {
  const channel = context.state.channels.get(name);
  if (channel === undefined) return refused(Text.unknownChannel);
  // A leader repeats the operation until it has applied it.
  if (!closes && !needsMark(channel, offset, context.state.time?.since ?? 0n)) return { kind: "done" };
  // A restored stream also has the ids of messages that precede its first one.
  const first = channel.lastTimestamp === 0n && !holdsAny(channel, 0, Infinity) ? 0 : channel.last + 1;
  const before = channel.timeMarks;
  const stored = timeMarkRecords(channel);
  const kept = before.filter((mark, i) =>
    // The first mark limits the ages of the messages before it, even if it has none itself.
    (i === 0 && mark.first <= first && holdsAny(channel, 0, mark.first)) ||
    (mark.first < first && isNeeded(channel, mark, before[i + 1], at))
  );
  const marks = channel.timeMarks = limited([...kept, { first, offset, at }]);
  assert(marks.every((mark, i) => mark.first >= (marks[i - 1]?.first ?? 0) + (i > 1 ? 1 : 0)), "marks ascend");
  const records = timeMarkRecords(channel);
  const record = (key: string, text: string | undefined) =>
    context.emit({ kind: "metadata", channel: name, key, text });
  for (const [key, text] of records) if (stored.get(key) !== text) record(key, text);
  for (const key of stored.keys()) if (!records.has(key)) record(key, undefined);
  return { kind: "done" };
}

/** A mark is needed while it has a message, or may have an id within the duplicate window. */
function isNeeded(channel: Channel, { first }: TimeMark, next: TimeMark | undefined, now: Nanos): boolean {
  if (next === undefined || now - next.at < BigInt(channel.stream?.config.duplicate_window ?? 0)) return true;
  return holdsAny(channel, first, next.first);
}

/** Whether the replicated state leaves a message from `from` to before `end` possible. */
function holdsAny({ stream, expiredBefore, last }: Channel, from: Sequence, end: Sequence): boolean {
  let found = Math.max(from, expiredBefore, 1);
  if (stream?.index?.isComplete === true) {
    found = Infinity;
    stream.index.visitSequences(from, (sequence) => (found = sequence, false));
  }
  return found < end && found <= last;
}

/** Merges the two adjacent marks that cover the least time. The lower offset gives the lower ages. */
function limited(marks: TimeMark[]): TimeMark[] {
  if (marks.length <= MARKS_MAX) return marks;
  const markAt = (i: number) => required(marks[i], "a mark");
  const span = (i: number) => markAt(i + 2).at - markAt(i).at;
  let best = 0;
  for (let i = 1; i < MARKS_MAX / 2; i++) if (span(i) < span(best)) best = i;
  const [early, late] = [markAt(best), markAt(best + 1)];
  return marks.toSpliced(best, 2, late.offset < early.offset ? { ...early, offset: late.offset } : early);
}

/** Returns a channel's marks as a standalone server's metadata records. The first two marks can share one. */
export function timeMarkRecords({ timeMarks }: Channel): Map<string, string> {
  const groups = Map.groupBy(timeMarks, ({ first }) => MARK_KEY_PREFIX + first);
  return new Map([...groups].map(([key, marks]) => [key, encodeTimeMarks(marks)]));
}

export function recoverTimeMarks(channel: Channel, metadata: ReadonlyMap<string, string>): void {
  const marks = [...metadata].flatMap(([key, text]) => key.startsWith(MARK_KEY_PREFIX) ? decodeTimeMarks(text) : []);
  if (marks.length > 0) channel.timeMarks = marks.sort((a, b) => a.first - b.first);
}

/** Returns which message ids are outside the duplicate window for this publish. */
export function idCutoffOf(
  { time: record }: State,
  { timeMarks, stream: { config: { duplicate_window: window } } }: StreamChannel,
  { time, idCutoff }: Pick<Publish, "time" | "idCutoff">,
): IdCutoff {
  const millisOf = (nanos: Nanos) => Number(nanos / BigInt(MILLISECOND));
  if (idCutoff !== undefined) return millisOf(idCutoff);
  if (timeMarks.length === 0 && (record?.steps.end ?? 0n) === 0n) return millisOf(time) - window / MILLISECOND;
  const ages = new Ages(timeMarks, record, time - (timeMarks.at(-1)?.offset ?? 0n));
  return (sequence) => millisOf(ages.cutoff(sequence, BigInt(window)));
}
