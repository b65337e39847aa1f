/**
 * Messages that are applied when the store holds their sequences already. After a crash the log is applied again from
 * its snapshot on, and they are the same. They need not be where a store outlived the end of its log, because power was
 * lost without syncing or an older log was put back: then what is agreed upon now counts.
 */
import { type MessageLog, MessagesUnreadable, type MessageVisitor } from "../../ports/store.ts";
import { MsgProto } from "../../protocol/client_messages.ts";
import { isErased } from "../../protocol/erased_message.ts";
import { MARKS, type PackedMessages } from "../../protocol/operations.ts";
import { sameBytes } from "../../protocol/bytes.ts";
import { type Awaitable, isLater, type Nanos, type Sequence } from "../../protocol/units.ts";
import { isPlaceholder, readWithPlaceholders } from "./placeholders.ts";
import { splitStored } from "./stored_message.ts";

/** Messages that were agreed upon, under consecutive sequences from `first` on. */
export interface Committed {
  readonly channel: string;
  readonly messages: PackedMessages;
  readonly first: Sequence;
  /** Message `i` has the timestamp `time + i * step`. */
  readonly time: Nanos;
  readonly step?: Nanos;
}

/**
 * The first of these messages' sequences, up to the log's last one, under which the log does not hold the same;
 * `undefined` where there is none. What cannot be read is stored again in its place; where that is not possible it is not
 * the same, unless it was agreed upon as empty because it could not be read. What was evicted cannot be compared, but for its time. Throws or rejects with StoreFailed.
 */
export function firstDifference(messages: MessageLog, agreed: Committed): Awaitable<Sequence | undefined> {
  const { first, time, step = 0n, messages: { count, bytes, bounds } } = agreed;
  const timeOf = (sequence: Sequence) => step === 0n ? time : time + BigInt(sequence - first) * step;
  const to = Math.min(first + count - 1, messages.last);
  let next = Math.max(first, messages.first);
  const compare = (sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean => {
    const stored = splitStored(buffer, start, end);
    // A placeholder for a compacted message does not have that message's time.
    if (sequence !== next || (stored.timestamp !== timeOf(next) && !isPlaceholder(buffer, stored))) return false;
    const mark = (next - first) * MARKS;
    // What is deleted further on in the log has nothing left to be compared.
    const isSame = isPlaceholder(buffer, stored) || isErased(buffer, stored.fieldsEnd, end) ||
      sameBytes(buffer, stored.fieldsStart, stored.fieldsEnd, bytes, bounds[mark]!, bounds[mark + 1]!);
    if (!isSame) return false;
    next++;
    return true;
  };
  let mended: Sequence = 0;
  const mend = (unreadable: Sequence): boolean => {
    // A disk may take what it does not give back.
    if (unreadable !== next || unreadable === mended) return false;
    mended = unreadable;
    const mark = (next - first) * MARKS;
    const [start, end] = [bounds[mark]!, bounds[mark + 1]!];
    if (messages.mend?.(next, timeOf(next), bytes, start, end)) return true;
    if (MsgProto.decode(bytes, start, end).data.length > 0) return false;
    next++;
    return true;
  };
  const different = (damaged: Sequence | undefined): Awaitable<Sequence | undefined> => {
    if (damaged !== undefined && mend(damaged)) return after(readWhole(messages, next, to, compare), different);
    return next <= to ? next : undefined;
  };
  const judged = (isNewer: boolean) => isNewer ? first : after(readWhole(messages, first, to, compare), different);
  return after(isNewer(messages, first, time), judged);
}

/**
 * Whether a message under `sequence` is none of those that were evicted there: it is younger than any of them can be.
 */
function isNewer(messages: MessageLog, sequence: Sequence, time: Nanos): Awaitable<boolean> {
  const { first, count, lastTimestamp } = messages;
  if (sequence >= first) return false;
  let youngest = lastTimestamp;
  const judged = () => youngest > 0n && time > youngest;
  if (count === 0) return judged();
  const read = readWhole(messages, first, first, (_sequence, buffer, start, end) => {
    youngest = splitStored(buffer, start, end).timestamp;
    return true;
  });
  return after(read, judged);
}

/** Answers the first message that cannot be read, if there is one: those from it on are not visited. */
function readWhole(
  messages: MessageLog,
  from: Sequence,
  to: Sequence,
  visit: MessageVisitor,
): Awaitable<Sequence | undefined> {
  const tolerate = (error: unknown): Sequence => {
    if (error instanceof MessagesUnreadable) return error.from;
    throw error;
  };
  let isStopped = false;
  const read = (next: Sequence): Awaitable<Sequence | undefined> => {
    try {
      const answer = readWithPlaceholders(
        messages,
        next,
        to,
        Number.MAX_SAFE_INTEGER,
        (...message) => !(isStopped = !visit(...message)),
      );
      const readOn = (reached: Sequence) => isStopped || reached > to ? undefined : read(reached);
      return isLater(answer) ? answer.then(readOn).catch(tolerate) : readOn(answer);
    } catch (error) {
      return tolerate(error);
    }
  };
  return read(from);
}

/** `next` of an answer, at once where that is there. */
function after<T, U>(answer: Awaitable<T>, next: (answer: T) => Awaitable<U>): Awaitable<U> {
  return isLater(answer) ? answer.then(next) : next(answer);
}
