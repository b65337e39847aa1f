/** Recovers the beginning of a message that exceeds the payload limit, so that its trace can report the refusal. */
import { type ByteText, sliceBytes } from "../../../protocol/bytes/byte_text.ts";
import { textOf } from "../../wire/frames.ts";
import type { FrameParser } from "../../wire/parser.ts";
import type { Message } from "../messages/message.ts";
import { textMessage } from "../messages/text_message.ts";

const LF = 10;

/** Returns a copy of the subject and of the complete header lines that have arrived, and the announced size. */
export function oversizedMessage(parser: FrameParser): { readonly message: Message; readonly size: number } {
  const { buffer, tokens, tokenCount, argumentsEnd, headerSize, end } = parser;
  const token = (index: number): ByteText => textOf(buffer, tokens[2 * index] ?? 0, tokens[2 * index + 1] ?? 0);
  const start = buffer.indexOf(LF, argumentsEnd) + 1;
  const arrived = textOf(buffer, start, Math.min(end, start + headerSize));
  const message = textMessage(token(0), sliceBytes(arrived, 0, arrived.lastIndexOf("\n") + 1));
  message.headerSize = message.size;
  return { message, size: Number(token(tokenCount - 1)) };
}
