/** Writes MSG and HMSG frames for a client, reusing a cached prefix and the publisher's bytes where possible. */
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { writeNumber } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { writeSizeAndPayload } from "../messages/message_output.ts";
import type { Outbox } from "../output/mod.ts";
import type { NatsSubscription } from "../subjects/mod.ts";

const CR = 13;
const LF = 10;
const SPACE = 32;
const LINE_END = new Uint8Array([CR, LF]);
/** `HMSG `. */
const VERB = new Uint8Array([72, 77, 83, 71, SPACE]);
/** Space for sizes, separators and line ends, in addition to subject, sid, reply subject and payload. */
const EXTRA_BYTES = 64;

/** `headers` tells whether the client accepts headers. */
export function writeMessage(
  outbox: Outbox,
  subscription: NatsSubscription,
  message: Message,
  headers: boolean,
): void {
  const withHeader = message.headerSize > 0 && headers;
  if (outbox.shares(message.size)) return shareMessage(outbox, subscription, message, withHeader);
  const whole = message.tailStart >= 0 && (withHeader || message.headerSize === 0);
  const tail = whole ? message.tailEnd - message.tailStart : message.replyEnd - message.replyStart + message.size;
  const isReaddressed = message.shownEnd > message.shownStart;
  const prefix = subscription.literal && !isReaddressed ? subscription.prefix : undefined;
  outbox.reserve(
    tail + EXTRA_BYTES +
      (prefix === undefined
        ? Math.max(message.subjectEnd - message.subjectStart, message.shownEnd - message.shownStart) +
          subscription.sidBytes.length
        : prefix.length),
  );
  const out = outbox.buffer;
  let at = outbox.length;
  if (prefix !== undefined) at = copyBytes(prefix, withHeader ? 0 : 1, prefix.length, out, at);
  else at = writePrefix(subscription, message, withHeader, out, at);
  if (whole) at = copyBytes(message.buffer, message.tailStart, message.tailEnd, out, at);
  else at = writeTail(message, withHeader, out, at);
  outbox.length = at;
}

/** Only the data is shared, because each consumer's delivery of one message may have other headers. */
function shareMessage(outbox: Outbox, subscription: NatsSubscription, message: Message, withHeader: boolean): void {
  const { subjectStart, subjectEnd, shownStart, shownEnd, replyStart, replyEnd, headerSize } = message;
  const names = Math.max(subjectEnd - subjectStart, shownEnd - shownStart) + replyEnd - replyStart;
  const dataStart = message.payloadStart + headerSize;
  outbox.reserve(names + subscription.sidBytes.length + headerSize + EXTRA_BYTES);
  const at = writePrefix(subscription, message, withHeader, outbox.buffer, outbox.length);
  outbox.length = writeTail(message, withHeader, outbox.buffer, at, dataStart) - LINE_END.length;
  const data = message.payload.subarray(dataStart, message.payloadEnd);
  if (outbox.shares(data.length)) outbox.share(data);
  else outbox.write(data);
  outbox.write(LINE_END);
}

function writePrefix(
  subscription: NatsSubscription,
  message: Message,
  withHeader: boolean,
  out: Uint8Array,
  from: number,
) {
  let at = copyBytes(VERB, withHeader ? 0 : 1, VERB.length, out, from);
  at = message.shownEnd > message.shownStart
    ? copyBytes(message.buffer, message.shownStart, message.shownEnd, out, at)
    : copyBytes(message.buffer, message.subjectStart, message.subjectEnd, out, at);
  out[at++] = SPACE;
  at = copyBytes(subscription.sidBytes, 0, subscription.sidBytes.length, out, at);
  out[at++] = SPACE;
  return at;
}

function writeTail(message: Message, withHeader: boolean, out: Uint8Array, from: number, end?: number): number {
  let at = from;
  if (message.replyEnd > message.replyStart) {
    at = copyBytes(message.buffer, message.replyStart, message.replyEnd, out, at);
    out[at++] = SPACE;
  }
  return writeSizeAndPayload(message, withHeader, out, at, end);
}

/** Returns an upper bound for the bytes that {@link writeNoResponders} writes. */
export function noRespondersSize({ sidBytes }: NatsSubscription, message: Message, status: Uint8Array): number {
  return message.replyEnd - message.replyStart + sidBytes.length + status.length + EXTRA_BYTES;
}

/**
 * Writes the "no responders" status to the client's subscription on the reply subject. It does not count towards the
 * subscription's message limit.
 */
export function writeNoResponders(
  outbox: Outbox,
  subscription: NatsSubscription,
  message: Message,
  status: Uint8Array,
): void {
  outbox.reserve(noRespondersSize(subscription, message, status));
  const out = outbox.buffer;
  let at = copyBytes(VERB, 0, VERB.length, out, outbox.length);
  at = copyBytes(message.buffer, message.replyStart, message.replyEnd, out, at);
  out[at++] = SPACE;
  at = copyBytes(subscription.sidBytes, 0, subscription.sidBytes.length, out, at);
  out[at++] = SPACE;
  at = writeNumber(status.length, out, at);
  out[at++] = SPACE;
  at = writeNumber(status.length, out, at);
  out[at++] = CR;
  out[at++] = LF;
  at = copyBytes(status, 0, status.length, out, at);
  out[at++] = CR;
  out[at++] = LF;
  outbox.length = at;
}
