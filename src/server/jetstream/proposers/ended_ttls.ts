/** Finds the messages whose TTL has ended. A stream's index has each deadline on the clock that stamped the message. */
import { type MessageLog, searchFrom } from "../../../ports/store.ts";
import type { ClockSteps } from "../../../protocol/clock_steps.ts";
import type { Ages, TimeMark } from "../../../protocol/elapsed_time.ts";
import { readPublishConditions } from "../../../protocol/jetstream/core.ts";
import { millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { goneAt, MessageExpiries, NEVER } from "../../../streaming/mod.ts";

type Offset = Pick<TimeMark, "first" | "offset">;

const offsetsOfSteps = new WeakMap<MessageLog, { readonly steps: string; readonly offsets: readonly Offset[] }>();

/** One call reads at most this many messages. */
const READS_AT_ONCE = 1_000;

/** The TTLs of the unmarked messages whose timestamps are ahead, as far as they were read: up to before `next`. */
const ttlsAhead = new WeakMap<MessageExpiries, { readonly ttls: MessageExpiries; next: Sequence }>();

/** Returns up to `most` sequences in ascending order. Rejects with StoreFailed. */
export async function endedTtls(
  deadlines: MessageExpiries,
  messages: MessageLog,
  { marks, steps, now }: Pick<Ages, "marks" | "steps" | "now">,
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

/**
 * Returns up to `most` messages before the first mark whose TTL has ended although their timestamps are ahead. Their
 * deadlines are on an unknown clock, so the TTL counts from their latest possible birth. Rejects with StoreFailed.
 */
export async function endedTtlsAhead(
  deadlines: MessageExpiries,
  messages: MessageLog,
  { marks: [mark], now }: Ages,
  most: number,
  headersOf: (sequence: Sequence) => Promise<Uint8Array | undefined>,
): Promise<Sequence[]> {
  if (deadlines.next === Infinity || mark === undefined) return [];
  const known = ttlsAhead.get(deadlines) ??
    { ttls: new MessageExpiries(), next: await searchFrom(messages, messages.first, mark.at + 1n) };
  ttlsAhead.set(deadlines, known);
  if (known.next < mark.first) {
    const unread = deadlines.due(NEVER / 2, READS_AT_ONCE, known.next, mark.first);
    for (const sequence of unread) {
      const headers = await headersOf(sequence);
      const ttl = headers && goneAt(readPublishConditions(headers, 0, headers.length)?.ttl, 0);
      known.next = sequence + 1;
      if (ttl !== undefined) known.ttls.add(sequence, ttl, deadlines);
    }
    if (unread.length < READS_AT_ONCE) known.next = Infinity;
  }
  const due = known.ttls.due(millisFromNanos(now - mark.at), most);
  for (const sequence of due) if (!deadlines.has(sequence)) known.ttls.delete(sequence);
  return due.filter((sequence) => deadlines.has(sequence));
}

/** Whether a TTL may end within `time`, after a call of {@link endedTtlsAhead}. Rejects with StoreFailed. */
export async function mayEndWithin(
  deadlines: MessageExpiries,
  messages: MessageLog,
  { marks, steps, now }: Ages,
  time: Nanos,
): Promise<boolean> {
  if (deadlines.next === Infinity) return false;
  const [[mark], ahead] = [marks, ttlsAhead.get(deadlines)];
  if (mark && ahead && (ahead.next < mark.first || ahead.ttls.next <= millisFromNanos(now + time - mark.at))) {
    return true;
  }
  return (await endedTtls(deadlines, messages, { marks, steps, now: now + time }, 1)).length > 0;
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
