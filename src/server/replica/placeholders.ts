/**
 * Nodes copy and compare messages sequence by sequence, and take a gap for a loss. Where compaction has left one, they get
 * placeholders: messages without subject and content.
 */
import type { MessageLog, MessageVisitor } from "../../ports/store.ts";
import { SKIPPED_GAP_MIN } from "../../protocol/operations/load_operations.ts";
import { type Awaitable, isLater, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { writeVarint, writeVarint64 } from "../../protocol/bytes/varint.ts";
import { splitStored } from "./stored_message.ts";

const SEQUENCE_TAG = 0x08;
/** An empty subject, the field that marks erased messages, and the tag of the timestamp. */
const BODY = Uint8Array.of(0x12, 0, 0x4a, 0, 0x28);
/** The fields of a message with an empty subject. */
const PLACEHOLDER = Uint8Array.of(0x12, 0);
/** A store that cannot leave gaps gets at most this many placeholders in a row. It treats a longer gap as lost messages. */
const PLACEHOLDERS_MAX = 100_000;

/** Whether a stored message, whose fields were found by `splitStored`, has nothing but an empty subject. */
export function isPlaceholder(buffer: Uint8Array, stored: { fieldsStart: Offset; fieldsEnd: Offset }): boolean {
  return stored.fieldsEnd - stored.fieldsStart === 2 && buffer[stored.fieldsStart] === BODY[0];
}

/** As `MessageLog.read`. A placeholder has the time of the next stored message. */
export function readWithPlaceholders(
  messages: MessageLog,
  from: Sequence,
  to: Sequence,
  maxBytes: number,
  visit: MessageVisitor,
): Awaitable<Sequence> {
  if (messages.wasCompacted === undefined) return messages.read(from, to, maxBytes, visit);
  let next = Math.max(from, messages.first);
  let budget = maxBytes;
  let isStopped = false;
  const isInGap = () => next <= Math.min(to, messages.last) && messages.wasCompacted!(next);
  const fill = (end: Sequence, time: Nanos) => {
    const bytes = new Uint8Array(32);
    for (bytes[0] = SEQUENCE_TAG; next < end && !isStopped; next++) {
      const at = writeVarint(bytes, 1, next);
      bytes.set(BODY, at);
      const length = writeVarint64(bytes, at + BODY.length, time);
      isStopped = !visit(next, bytes, 0, length) || (budget -= length) <= 0;
    }
  };
  const take: MessageVisitor = (sequence, buffer, start, end) => {
    if (sequence > next && isInGap()) fill(Math.min(sequence, to + 1), splitStored(buffer, start, end).timestamp);
    if (isStopped || sequence > to) return false;
    next = sequence + 1;
    budget -= end - start;
    return !(isStopped = !visit(sequence, buffer, start, end));
  };
  const finish = (reached: Sequence): Awaitable<Sequence> => {
    if (isStopped) return next;
    if (!isInGap()) return reached;
    if (reached <= to) return next;
    // The range ends inside a gap.
    const read = messages.read(next, messages.last, 1, take);
    const end = () => isStopped ? next : reached;
    return isLater(read) ? read.then(end) : end();
  };
  const read = messages.read(from, to, maxBytes, take);
  return isLater(read) ? read.then(finish) : finish(read);
}

/** Prepares the log for the append of message `next`: the sequences between its end and `next` have no messages. */
export function leaveGap(log: MessageLog, next: Sequence, timestamp: Nanos): Awaitable<void> {
  return next - log.last > SKIPPED_GAP_MIN ? skip(log, next, timestamp) : fill(log, next, timestamp);
}

function fill(log: MessageLog, next: Sequence, timestamp: Nanos): void {
  while (log.last + 1 < next) log.append(log.last + 1, timestamp, PLACEHOLDER, 0, PLACEHOLDER.length);
}

async function skip(log: MessageLog, next: Sequence, timestamp: Nanos): Promise<void> {
  // A gap must follow a stored message.
  if (log.count === 0) fill(log, log.last + 2, timestamp);
  if (await log.skipRemoved?.(next) === true) return;
  if (next - log.last > PLACEHOLDERS_MAX) log.skipTo(next);
  else fill(log, next, timestamp);
}
