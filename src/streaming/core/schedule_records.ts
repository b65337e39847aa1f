/**
 * A standalone server's records of the schedules that have fired or stopped. The messages that say so can be compacted
 * once a checkpoint covers them, so these records precede every checkpoint. A schedule that is still new needs none.
 *
 * The metadata record `schedules/<n>` covers the sequences from `n * SPAN` on:
 *
 *     <offset of a sequence> <its next due time, or 0 if it is stopped> ...     in base 36
 */
import type { Sequence } from "../../protocol/units.ts";
import type { Context } from "./context.ts";
import type { Stream, StreamChannel } from "./state.ts";

const PREFIX = "schedules/";
const SPAN = 128;
const RADIX = 36;

/** Writes the records that have changed. */
export function recordSchedules(context: Context, { name: channel, stream }: StreamChannel): void {
  const { schedules } = stream;
  if (schedules?.unrecorded === undefined) return;
  for (const span of new Set(schedules.unrecorded.values().map((sequence) => Math.floor(sequence / SPAN)))) {
    const numbers: number[] = [];
    for (let offset = 0; offset < SPAN; offset++) {
      const schedule = schedules.get(span * SPAN + offset);
      if (schedule !== undefined && schedule.state !== "new") numbers.push(offset, schedule.due);
    }
    const text = numbers.length === 0 ? undefined : numbers.map((number) => number.toString(RADIX)).join(" ");
    context.emit({ kind: "metadata", channel, key: PREFIX + span, text });
  }
  schedules.unrecorded.clear();
}

/** Returns the pairs of sequence and due time in a channel's metadata records. */
export function readScheduleRecords(records: ReadonlyMap<string, string>): number[] {
  const pairs: number[] = [];
  for (const [key, text] of records) {
    if (!key.startsWith(PREFIX)) continue;
    const first: Sequence = Number(key.slice(PREFIX.length)) * SPAN;
    text.split(" ").forEach((word, i) => pairs.push(parseInt(word, RADIX) + (i % 2 === 0 ? first : 0)));
  }
  return pairs;
}

/** Merges the records into the replayed schedules. Either can be ahead, and a schedule only ever advances. */
export function applyScheduleRecords({ schedules }: Stream, pairs: readonly number[]): void {
  if (schedules === undefined) return;
  for (let i = 0; i < pairs.length; i += 2) {
    const [sequence, due] = [pairs[i]!, pairs[i + 1]!];
    const replayed = schedules.get(sequence);
    const isOutdated = replayed === undefined ||
      (due > 0 && (replayed.state === "stopped" || (replayed.state === "repeating" && replayed.due > due)));
    if (isOutdated) schedules.unrecorded?.add(sequence);
    else {
      schedules.set(sequence, { state: due === 0 ? "stopped" : "repeating", due });
      schedules.unrecorded?.delete(sequence);
    }
  }
}
