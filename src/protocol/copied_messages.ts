/** A sequence of length-prefixed messages that were read from a channel. */
import { COPIED_HEAD } from "./administration.ts";

/** Returns the end of the message whose length prefix is at `start`. */
export function endOfMessage(bytes: Uint8Array, start: number): number {
  return start + COPIED_HEAD + new DataView(bytes.buffer, bytes.byteOffset).getUint32(start, true);
}

/** Yields each message in its stored form. */
export function* messagesIn(bytes: Uint8Array): Generator<Uint8Array> {
  for (let start = 0; start < bytes.length; start = endOfMessage(bytes, start)) {
    yield bytes.subarray(start + COPIED_HEAD, endOfMessage(bytes, start));
  }
}
