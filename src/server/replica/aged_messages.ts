/** Finds a channel's messages by their age. Timestamps need not ascend. */
import { type MessageLog, searchFrom } from "../../ports/store.ts";
import { type Ages, ANY_TIME } from "../../protocol/elapsed_time.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

/** Returns the first message that is younger than `age`, or the sequence after the last. Rejects with StoreFailed. */
export async function firstYounger(messages: MessageLog, ages: Ages, age: Nanos): Promise<Sequence> {
  // Messages that arrive meanwhile may have a mark that `ages` lacks.
  const end = messages.last + 1;
  for (let from = messages.first; from < end; from = ages.nextMark(from)) {
    const cutoff = ages.cutoff(from, age);
    const found = cutoff === ANY_TIME ? Infinity : await searchFrom(messages, from, cutoff + 1n);
    if (found < Math.min(ages.nextMark(from), end)) return found;
  }
  return end;
}
