/** Reads and replaces the header block of a message. */
import { type ByteText, byteText, joinBytes, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { latin1Bytes, textOf } from "../../wire/frames.ts";
import type { Message } from "./message.ts";
import { readdressed } from "./readdressed.ts";

export function headerText({ payload, payloadStart, headerSize }: Message): ByteText {
  return textOf(payload, payloadStart, payloadStart + headerSize);
}

/** Returns a copy with one more header. It is the first one, so that a malformed block cannot hide it. */
export function withHeader(message: Message, line: ByteText): Message {
  const copy = readdressed(message, message.buffer.subarray(message.subjectStart, message.subjectEnd));
  const block = headerText(message);
  const others = sliceBytes(block, block.indexOf("\n") + 1, block.trimEnd().length);
  setHeaders(copy, [byteText`NATS/1.0`, line, ...others === "" ? [] : [others]]);
  return copy;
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
