/**
 * Counters. The log has the increments, and every node computes the values while it stages them, so no increment waits
 * for a read of the store.
 *
 * Invariant: `Stream.counters` has the counter in the last message of each subject, by that message's sequence. Entries
 * of removed messages may remain; they are never read and are not part of a snapshot.
 */
import {
  type ApiError,
  ApiErrors,
  type Counter,
  COUNTER_SOURCES_HEADER,
  counterPayload,
  type CounterSource,
  INCREMENT_HEADER,
  incremented,
  MAX_HEADER_BYTES,
  PublishErrors,
  readCounter,
  readPublishConditions,
  withSourceValue,
  ZERO_COUNTER,
} from "../../protocol/jetstream/core.ts";
import type { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { DeleteMessage } from "../../protocol/operations/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import { indexOf, type Stream } from "../core/mod.ts";
import { contentOf, type Destination, rewritten, type StagedMessage } from "./staged_message.ts";
import { required } from "../../protocol/assert.ts";

/** The entries of removed messages are dropped once they outnumber the others by this many. */
const STALE_SLACK = 1_024;

/** A message as it is stored, and the counter that it holds. */
export interface Counted {
  readonly message: StagedMessage;
  readonly counter: Counter | undefined;
}

/** Returns the counter of the message's subject; `undefined` if the subject's last message holds none. */
export function counterOf(stream: Stream, { arrival }: StagedMessage): Counter | undefined {
  const { counters } = stream;
  const last = indexOf(stream).subject(required(arrival, "the counter's subject").subject)?.last;
  return last === undefined ? ZERO_COUNTER : counters.get(last);
}

/** Applies a message to the counter `present`. `source` is set if the message comes from a source. */
export function count(
  to: Destination,
  message: StagedMessage,
  present: Counter | undefined,
  source?: CounterSource,
): Counted | ApiError {
  const { increment, counterSources } = message.conditions;
  const { data } = contentOf(message);
  const own = data.length === 0 ? undefined : readCounter(data, counterSources);
  // The message comes from a backup, or from a store that is ahead of the log. A dead letter has a value but no increment.
  const wasStored = message.isCopy || (own !== undefined && increment !== undefined);
  if (source === undefined && wasStored) return { message, counter: own };
  if (increment === undefined) return PublishErrors.incrementMissing;
  if (present === undefined) return PublishErrors.counterBroken;
  if (source === undefined) {
    const counter = data.length > 0 ? PublishErrors.incrementWithPayload : incremented(present, increment);
    return "err_code" in counter ? counter : holding(to, message, counter);
  }
  const sum = own === undefined ? PublishErrors.counterBroken : withSourceValue(present, source, own.value);
  return "err_code" in sum ? sum : holding(to, message, sum.counter, sum.increment);
}

/** Writes the counter into the message, and `increment` in place of the message's own. */
function holding(to: Destination, original: StagedMessage, counter: Counter, increment?: string): Counted | ApiError {
  const dropped = increment === undefined ? [COUNTER_SOURCES_HEADER] : [COUNTER_SOURCES_HEADER, INCREMENT_HEADER];
  const added = (increment === undefined ? "" : `${INCREMENT_HEADER} ${increment}\r\n`) +
    (counter.sources === "" ? "" : `${COUNTER_SOURCES_HEADER} ${counter.sources}\r\n`);
  const message = rewritten(to, original, dropped, added, counterPayload(counter));
  const { headers, data } = contentOf(message);
  const { max_msg_size: maxSize } = to.stream.config;
  if (headers.length > MAX_HEADER_BYTES) return ApiErrors.headersTooLarge;
  return maxSize > 0 && headers.length + data.length > maxSize ? ApiErrors.messageTooLarge : { message, counter };
}

/** Must not be called while a publish is staged, because its rollback can bring messages back. */
export function forgetRemovedCounters(stream: Stream): void {
  const { counters } = stream;
  if (counters.size <= STALE_SLACK || counters.size <= 2 * indexOf(stream).subjectCount + STALE_SLACK) return;
  for (const sequence of counters.keys()) if (!indexOf(stream).has(sequence)) counters.delete(sequence);
}

/** Returns the message that holds a subject's counter once `sequence` is deleted; 0 if the deletion changes none. */
export function counterBefore(stream: Stream, sequence: Sequence): Sequence {
  const { config } = stream;
  const subject = config.allow_msg_counter === true ? indexOf(stream).subjectAt(sequence) : undefined;
  return subject?.last === sequence && subject.count > 1 ? subject.lastUpTo(sequence - 1) : 0;
}

/** Sets the counter of a subject's last message, as it was read from the store. */
export function restoreCounter({ counters }: Stream, sequence: Sequence, counter: Counter | undefined): void {
  if (counter !== undefined) counters.set(sequence, counter);
}

/** Takes the counter of a loaded message, whose parts are in `bytes`, before the message is added to the index. */
export function loadCounter(stream: Stream, sequence: Sequence, bytes: Uint8Array, parts: MessageParts): void {
  if (stream.config.allow_msg_counter !== true) return;
  const { subjectStart: start, subjectEnd: end, headersStart, headersEnd, dataStart, dataEnd } = parts;
  stream.counters.delete(stream.contents.subject({ bytes, start, end })?.last ?? 0);
  const sources = readPublishConditions(bytes, headersStart, headersEnd)?.counterSources;
  restoreCounter(stream, sequence, readCounter(bytes.subarray(dataStart, dataEnd), sources));
}

/** Prepares a deletion. Returns false if it lacks the counter that its subject would go back to. */
export function rewindCounter(stream: Stream, { sequence, counter = "[]" }: DeleteMessage): boolean {
  const before = counterBefore(stream, sequence);
  if (before === 0) return true;
  const [given, previous] = JSON.parse(counter) as [Sequence?, (Counter | null)?];
  if (given === before) restoreCounter(stream, before, previous ?? undefined);
  return given === before;
}
