/** The header that describes the requester to a service in another account. Only a server may set it. */
import { type ByteText, byteText, joinBytes, splitBytes } from "../../../protocol/bytes/byte_text.ts";
import { latin1Bytes, textOf, utf8 } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";

const NAME = "Nats-Request-Info";
/** Client libraries differ in what ends a line, and in whether case and white space around a name count. */
const LINE_END = /[\r\n]+/;
/** Some whole lines. A list of all lines can take twenty times their size. */
const PIECE = /[^]{1,8192}[^\r\n]*/g;
const CLAIM = new RegExp(`(?:^|[\r\n])[^\\S\r\n]*${NAME}[^\\S\r\n]*:`, "i");

/** Returns the message without the header, which is the message itself if it has none. */
export function withoutRequestInfo(message: Message): Message {
  const block = headerText(message);
  if (!CLAIM.test(block)) return message;
  const copy = readdressed(message, message.buffer.subarray(message.subjectStart, message.subjectEnd));
  setHeaders(copy, otherLines(block));
  return copy;
}

/** Returns the message with `account` as its requester if it names any, and otherwise the message itself. */
export function withRequesterOf(account: string, message: Message): Message {
  const copy = withoutRequestInfo(message);
  if (copy !== message) setRequestInfo(copy, { acc: account });
  return copy;
}

/** Replaces the header. The message must not be shared. */
export function setRequestInfo(message: Message, requester: object): void {
  setHeaders(message, [...otherLines(headerText(message)), utf8(`${NAME}: ${JSON.stringify(requester)}`)]);
}

function headerText({ payload, payloadStart, headerSize }: Message): ByteText {
  return textOf(payload, payloadStart, payloadStart + headerSize);
}

/** An element may hold several lines. Empty lines are dropped, because they would end the block early. */
function otherLines(block: ByteText): ByteText[] {
  const lines: ByteText[] = [];
  for (const [piece] of block.matchAll(PIECE)) {
    const kept = splitBytes(piece as ByteText, LINE_END).filter((line) => line !== "" && !CLAIM.test(line));
    if (kept.length > 0) lines.push(joinBytes(kept, byteText`\r\n`));
  }
  return lines[0]?.startsWith("NATS/") === true ? lines : [byteText`NATS/1.0`, ...lines];
}

/** Replaces the header block. The message must not be shared. */
export function setHeaders(message: Message, lines: readonly ByteText[]): void {
  const { buffer, payload, payloadStart, payloadEnd, headerSize } = message;
  const header = latin1Bytes(byteText`${joinBytes(lines, byteText`\r\n`)}\r\n\r\n`);
  const body = payload.subarray(payloadStart + headerSize, payloadEnd);
  const size = header.length + body.length;
  const sizes = latin1Bytes(byteText`${header.length}${size}`);
  message.buffer = new Uint8Array(buffer.length + sizes.length);
  message.buffer.set(buffer);
  message.buffer.set(sizes, buffer.length);
  message.headerSizeStart = buffer.length;
  message.headerSizeEnd = message.sizeStart = buffer.length + String(header.length).length;
  message.sizeEnd = message.buffer.length;
  message.headerSize = header.length;
  message.payload = new Uint8Array(size);
  message.payload.set(header);
  message.payload.set(body, header.length);
  message.payloadStart = 0;
  message.payloadEnd = size;
}
