/**
 * Compares committed messages with those already stored under their sequences. After a crash the log is replayed from
 * its snapshot, and they are identical. They may differ if the store outlived the end of its log, through a power loss
 * without fsync or a restored older log. The newly committed messages then win.
 */
import { type MessageLog, MessagesUnreadable, type MessageVisitor } from "../../../ports/store.ts";
import { MsgProto } from "../../../protocol/messages/client_messages.ts";
import { isErased } from "../../../protocol/messages/erased_message.ts";
import { MARKS, type PackedMessages } from "../../../protocol/operations/operations.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { andThen, type Awaitable, isLater, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { isPlaceholder, readWithPlaceholders } from "../placeholders.ts";
import { splitStored } from "../stored_message.ts";

/** Committed messages with consecutive sequences from `first`. */
export interface Committed {
  readonly channel: string;
  readonly messages: PackedMessages;
  readonly first: Sequence;
  /** Message `i` has the timestamp `time + i * step`. */
  readonly time: Nanos;
  readonly step?: Nanos;
  /** A mirror leaves the sequences before `first` unused. */
  readonly followsGap?: boolean;
}

/**
 * Returns the first sequence, up to the log's last, at which the log differs from these messages, or `undefined`. An
 * unreadable message is repaired in place. If that fails it counts as different, unless it was committed as an empty
 * placeholder because it was unreadable. Evicted messages are compared only by time. Throws or rejects with
 * StoreFailed.
 */
export function firstDifference(messages: MessageLog, committed: Committed): Awaitable<Sequence | undefined> {
  const { first, time, step = 0n, messages: { count, bytes, bounds } } = committed;
  const timeOf = (sequence: Sequence) => step === 0n ? time : time + BigInt(sequence - first) * step;
  const to = Math.min(first + count - 1, messages.last);
  let next = Math.max(first, messages.first);
  const compare = (sequence: Sequence, buffer: Uint8Array, start: number, end: number): boolean => {
    const stored = splitStored(buffer, start, end);
    // A placeholder for a compacted message does not have that message's time.
    if (sequence !== next || (stored.timestamp !== timeOf(next) && !isPlaceholder(buffer, stored))) return false;
    const mark = (next - first) * MARKS;
    // A message that a later log entry deleted has no content left to compare.
    const isSame = isPlaceholder(buffer, stored) || isErased(buffer, stored.fieldsEnd, end) ||
      sameBytes(buffer, stored.fieldsStart, stored.fieldsEnd, bytes, bounds[mark]!, bounds[mark + 1]!);
    if (!isSame) return false;
    next++;
    return true;
  };
  let repaired: Sequence = 0;
  const repair = (unreadable: Sequence): boolean => {
    // A disk may accept the repair and still fail the read.
    if (unreadable !== next || unreadable === repaired) return false;
    repaired = unreadable;
    const mark = (next - first) * MARKS;
    const [start, end] = [bounds[mark]!, bounds[mark + 1]!];
    if (messages.mend?.(next, timeOf(next), bytes, start, end)) return true;
    if (MsgProto.decode(bytes, start, end).data.length > 0) return false;
    next++;
    return true;
  };
  const different = (corrupt: Sequence | undefined): Awaitable<Sequence | undefined> => {
    if (corrupt !== undefined && repair(corrupt)) return andThen(readWhole(messages, next, to, compare), different);
    return next <= to ? next : undefined;
  };
  const decide = (isNewer: boolean) => isNewer ? first : andThen(readWhole(messages, first, to, compare), different);
  return andThen(isNewer(messages, first, time), decide);
}

/**
 * Whether `sequence` was evicted and `time` is later than that of the first message left. The messages then differ, or the
 * clock was set back. Either way the log has what is to be stored again.
 */
function isNewer(messages: MessageLog, sequence: Sequence, time: Nanos): Awaitable<boolean> {
  const { first, count, lastTimestamp } = messages;
  if (sequence >= first) return false;
  let youngest = lastTimestamp;
  const decide = () => youngest > 0n && time > youngest;
  if (count === 0) return decide();
  const read = readWhole(messages, first, first, (_sequence, buffer, start, end) => {
    youngest = splitStored(buffer, start, end).timestamp;
    return true;
  });
  return andThen(read, decide);
}

/** Returns the first unreadable sequence, if any. Messages from there on are not visited. */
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
      const result = readWithPlaceholders(
        messages,
        next,
        to,
        Number.MAX_SAFE_INTEGER,
        (...message) => !(isStopped = !visit(...message)),
      );
      const readOn = (reached: Sequence) => isStopped || reached > to ? undefined : read(reached);
      return isLater(result) ? result.then(readOn).catch(tolerate) : readOn(result);
    } catch (error) {
      return tolerate(error);
    }
  };
  return read(from);
}
