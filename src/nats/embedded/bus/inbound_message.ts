/** Converts messages to the form that bus handlers receive. */
import type { Inbound } from "../../../ports/message_bus.ts";
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { NO_RESPONDERS } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";

/** Whether the message is a "no responders" status. */
export function isNoResponders(message: Message): boolean {
  // The status line alone decides: `NATS/1.0 503`.
  const line = NO_RESPONDERS.length - 4;
  if (message.headerSize < line || message.payloadEnd - message.payloadStart > message.headerSize) return false;
  for (let i = 0; i < line; i++) if (message.payload[message.payloadStart + i] !== NO_RESPONDERS[i]) return false;
  return true;
}

/** Copies the message into a buffer of its own. */
export function copyOf(message: Message): Inbound {
  const isReaddressed = message.shownEnd > message.shownStart;
  const subjectStart = isReaddressed ? message.shownStart : message.subjectStart;
  const subjectEnd = isReaddressed ? message.shownEnd : message.subjectEnd;
  const subject = subjectEnd - subjectStart;
  const reply = message.awaitsServer ? message.replyEnd - message.replyStart : 0;
  const { payloadStart } = message;
  const buffer = new Uint8Array(subject + reply + message.payloadEnd - payloadStart);
  let at = copyBytes(message.buffer, subjectStart, subjectEnd, buffer, 0);
  at = copyBytes(message.buffer, message.replyStart, message.replyStart + reply, buffer, at);
  copyBytes(message.payload, payloadStart, message.payloadEnd, buffer, at);
  const copy: Inbound = {
    buffer,
    subjectStart: 0,
    subjectEnd: subject,
    replyStart: subject,
    replyEnd: subject + reply,
    headersStart: subject + reply,
    payloadStart: subject + reply + message.headerSize,
    payloadEnd: buffer.length,
    noResponders: false,
  };
  if (message.isRenamed) copy.destination = message.buffer.slice(message.subjectStart, message.subjectEnd);
  return copy;
}

/** Returns a "no responders" status for a reply subject. */
export function noRespondersAt(reply: Uint8Array): Inbound {
  const buffer = reply.slice();
  return {
    buffer,
    subjectStart: 0,
    subjectEnd: buffer.length,
    replyStart: 0,
    replyEnd: 0,
    headersStart: 0,
    payloadStart: 0,
    payloadEnd: 0,
    noResponders: true,
  };
}

/** Returns an object that a bus fills for each message. */
export function emptyInbound(): Inbound {
  return {
    buffer: new Uint8Array(0),
    subjectStart: 0,
    subjectEnd: 0,
    replyStart: 0,
    replyEnd: 0,
    headersStart: 0,
    payloadStart: 0,
    payloadEnd: 0,
    noResponders: false,
  };
}
