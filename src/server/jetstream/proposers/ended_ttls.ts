/** Finds the messages whose TTL has ended. A stream's index has each deadline on the clock that stamped the message. */
import type { MessageLog } from "../../../ports/store.ts";
import type { ClockSteps } from "../../../protocol/clock_steps.ts";
import type { Ages, TimeMark } from "../../../protocol/elapsed_time.ts";
import { millisFromNanos, type Sequence } from "../../../protocol/units.ts";
import type { MessageExpiries } from "../../../streaming/mod.ts";

type Offset = Pick<TimeMark, "first" | "offset">;

const offsetsOfSteps = new WeakMap<MessageLog, { readonly steps: string; readonly offsets: readonly Offset[] }>();

/** Returns up to `most` sequences in ascending order. Rejects with StoreFailed. */
export async function endedTtls(
  deadlines: MessageExpiries,
  messages: MessageLog,
  { marks, steps, now }: Ages,
  most: number,
): Promise<Sequence[]> {
  if (deadlines.next === Infinity) return [];
  // Later messages may have a mark that is not among these.
  const end = messages.last + 1;
  const unmarked = (await offsetsOf(steps, messages)).filter(({ first }) => first < (marks[0]?.first ?? Infinity));
  const offsets = [...unmarked, ...marks];
  let due: Sequence[] = [];
  for (const [i, { first, offset }] of offsets.entries()) {
    const until = Math.min(offsets[i + 1]?.first ?? end, end);
    if (due.length < most) {
      due = due.concat(deadlines.due(millisFromNanos(now + offset), most - due.length, first, until));
    }
  }
  return due;
}

/** Locates the steps among the messages. Nodes have listed a step seconds apart, so its middle divides them. */
async function offsetsOf(steps: ClockSteps, messages: MessageLog): Promise<readonly Offset[]> {
  const [text, known] = [steps.toString(), offsetsOfSteps.get(messages)];
  if (known?.steps === text) return known.offsets;
  let offset = -steps.skipped;
  const offsets = [{ first: 0, offset }];
  for (const { from, to } of steps.closed().all) {
    offsets.push({ first: await messages.sequenceAt((from + to) / 2n), offset: offset += to - from });
  }
  offsetsOfSteps.set(messages, { steps: text, offsets });
  return offsets;
}
