/** The header that describes the requester to a service in another account. Only a server may set it. */
import { type ByteText, byteText, joinBytes, splitBytes } from "../../../protocol/bytes/byte_text.ts";
import { utf8 } from "../../wire/frames.ts";
import type { Message } from "../messages/message.ts";
import { readdressed } from "../messages/readdressed.ts";
import { headerText, setHeaders } from "../messages/header_lines.ts";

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

/** An element may hold several lines. Empty lines are dropped, because they would end the block early. */
function otherLines(block: ByteText): ByteText[] {
  const lines: ByteText[] = [];
  for (const [piece] of block.matchAll(PIECE)) {
    const kept = splitBytes(piece as ByteText, LINE_END).filter((line) => line !== "" && !CLAIM.test(line));
    if (kept.length > 0) lines.push(joinBytes(kept, byteText`\r\n`));
  }
  return lines[0]?.startsWith("NATS/") === true ? lines : [byteText`NATS/1.0`, ...lines];
}
