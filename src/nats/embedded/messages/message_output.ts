/** Writes the end of a message frame if the publisher's bytes cannot be reused. */
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import { writeNumber } from "../../wire/frames.ts";
import type { Message } from "./message.ts";

const CR = 13;
const LF = 10;
const SPACE = 32;

/** Writes sizes, headers and payload at `from`, and returns the end. Headers are omitted unless `withHeader`, and the payload's bytes from `end` on are left to the caller. */
export function writeSizeAndPayload(
  message: Message,
  withHeader: boolean,
  out: Uint8Array,
  from: number,
  end = message.payloadEnd,
): number {
  let at = from;
  let start = message.payloadStart;
  if (withHeader) {
    at = copyBytes(message.buffer, message.headerSizeStart, message.headerSizeEnd, out, at);
    out[at++] = SPACE;
  }
  if (message.headerSize > 0 && !withHeader) {
    // The recipient does not accept headers.
    start += message.headerSize;
    at = writeNumber(message.payloadEnd - start, out, at);
  } else {
    at = copyBytes(message.buffer, message.sizeStart, message.sizeEnd, out, at);
  }
  out[at++] = CR;
  out[at++] = LF;
  at = copyBytes(message.payload, start, end, out, at);
  out[at++] = CR;
  out[at++] = LF;
  return at;
}
