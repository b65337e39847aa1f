/**
 * The headers that make a server trace a message. A server publishes its report wherever the destination header says, so
 * a message leaves for another server with that header only while it is traced, by a publisher who may publish there.
 */
import { type ByteText, byteText, NO_BYTES, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { latin1Bytes, textOf } from "../../wire/frames.ts";
import type { Message } from "./message.ts";
import { readdressed } from "./readdressed.ts";
import { setHeaders } from "./header_lines.ts";

export const TRACE_DESTINATION = byteText`Nats-Trace-Dest`;
export const TRACE_HOP = byteText`Nats-Trace-Hop`;
/** A destination that turns tracing off for good. It is not a valid subject. */
export const TRACE_DISABLED = byteText`trace disabled`;
/** The version of the protocol between servers from which they trace the messages that they receive. */
export const TRACING_PROTOCOL = 3;

const LF = 10;
const PREFIX = latin1Bytes(byteText`\nNats-Trace-`);

export function hasTraceHeaders({ payload, payloadStart, headerSize }: Message): boolean {
  const last = payloadStart + headerSize - PREFIX.length;
  for (let at = payloadStart; at <= last; at++) {
    if (payload[at] === LF && sameBytes(PREFIX, 0, PREFIX.length, payload, at, at + PREFIX.length)) return true;
  }
  return false;
}

/** An empty line or a trace header, with the line break before it. */
const REPLACED_LINE = /\r\n(?:Nats-Trace-(?:Dest|Hop):[^]*?)?(?=\r\n|$)/g;

function headerText({ payload, payloadStart, headerSize }: Message): ByteText {
  return textOf(payload, payloadStart, payloadStart + headerSize);
}

/** Yields the header block's lines, beginning with the status line. A list of them can take twenty times their size. */
export function* headerLines(message: Message): Generator<ByteText> {
  const text = headerText(message);
  for (let start = 0, end; start < text.length; start = end + 2) {
    end = text.indexOf("\r\n", start);
    if (end < 0) end = text.length;
    if (end > start) yield sliceBytes(text, start, end);
  }
}

/**
 * Returns a message that no server traces. The result does not depend on the servers that a message has passed, because
 * the nodes of a cluster must recognise their copies of a publish as the same.
 */
export function untraced(message: Message): Message {
  if (!hasTraceHeaders(message)) return message;
  const hasDestination = headerLines(message).some((line) => line.startsWith(`${TRACE_DESTINATION}:`));
  return withTraceHeaders(message, hasDestination ? TRACE_DISABLED : undefined, undefined);
}

/** Returns a copy with these headers. They come first, where no malformed line can hide them. */
export function withTraceHeaders(
  message: Message,
  destination: ByteText | undefined,
  hop: ByteText | undefined,
): Message {
  const [status = NO_BYTES] = headerLines(message);
  const text = headerText(message);
  const others = text.slice(text.indexOf(status) + status.length).replace(REPLACED_LINE, "") as ByteText;
  const copy = readdressed(message, message.buffer.subarray(message.subjectStart, message.subjectEnd));
  copy.crossed = message.crossed;
  copy.requester = message.requester;
  setHeaders(copy, [
    status,
    ...destination === undefined ? [] : [byteText`${TRACE_DESTINATION}: ${destination}`],
    ...hop === undefined ? [] : [byteText`${TRACE_HOP}: ${hop}`],
    ...others === "" ? [] : [sliceBytes(others, 2)],
  ]);
  return copy;
}
