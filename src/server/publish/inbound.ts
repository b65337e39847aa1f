/** Helpers that read a request before it is handled. */
import type { Inbound } from "../../ports/message_bus.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";

/** The decoder of a declared message. */
export interface Decoder<T> {
  decode(bytes: Uint8Array, start: number, end: number): T;
}

/** The decoded payload, or `undefined` when it is malformed. */
export function decoded<T>(declared: Decoder<T>, message: Inbound): T | undefined {
  try {
    return declared.decode(message.buffer, message.payloadStart, message.payloadEnd);
  } catch (error) {
    if (error instanceof Malformed) return undefined;
    throw error;
  }
}

/** Returns a copy of the reply subject, or `undefined` if there is none. */
export function replyTo(message: Inbound): Uint8Array | undefined {
  return message.replyEnd > message.replyStart ? message.buffer.slice(message.replyStart, message.replyEnd) : undefined;
}

/** A copy that outlives the receive buffer. */
export function copyOf(message: Inbound): Inbound {
  const shift = Math.min(message.subjectStart, message.payloadStart);
  const end = Math.max(message.payloadEnd, message.replyEnd, message.subjectEnd);
  return {
    ...message,
    buffer: message.buffer.slice(shift, end),
    subjectStart: 0,
    subjectEnd: message.subjectEnd - shift,
    replyStart: message.replyStart - shift,
    replyEnd: message.replyEnd - shift,
    headersStart: message.headersStart - shift,
    payloadStart: message.payloadStart - shift,
    payloadEnd: message.payloadEnd - shift,
  };
}
