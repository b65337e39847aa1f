/** A sequence of length-prefixed messages that were read from a channel. */
import { viewOf } from "../bytes/bytes.ts";
import { COPIED_HEAD } from "../administration.ts";

/** Returns the end of the message whose length prefix is at `start`. */
export function endOfMessage(bytes: Uint8Array, start: number): number {
  return start + COPIED_HEAD + new DataView(bytes.buffer, bytes.byteOffset).getUint32(start, true);
}

/** Yields each message in its stored form. Throws RangeError if the last one is incomplete. */
export function* messagesIn(bytes: Uint8Array): Generator<Uint8Array> {
  const view = viewOf(bytes);
  for (let end = 0; end < bytes.length;) {
    const start = end + COPIED_HEAD;
    end = start + view.getUint32(end, true);
    if (end > bytes.length) throw new RangeError("a message ends early");
    yield bytes.subarray(start, end);
  }
}
