/** Batches of length-prefixed messages. */
import { COPIED_HEAD } from "../../protocol/administration.ts";
import { endOfMessage } from "../../protocol/messages/copied_messages.ts";

/** Returns a batch of `count` empty messages. */
export function emptyMessages(count: number): Uint8Array {
  return new Uint8Array(count * COPIED_HEAD);
}

/** Returns the statistics of a batch. `filled` counts the messages that are not empty. */
export function measure(
  bytes: Uint8Array,
): { readonly count: number; readonly filled: number; readonly largest: number } {
  let count = 0;
  let filled = 0;
  let largest = 0;
  for (let at = 0, end; at < bytes.length; at = end) {
    end = endOfMessage(bytes, at);
    count++;
    if (end - at > COPIED_HEAD) filled++;
    if (end - at > largest) largest = end - at;
  }
  return { count, filled, largest };
}

/** Splits a batch into batches of at most `size` bytes, or of one message, and counts the messages in each. */
export function* rowsOf(
  bytes: Uint8Array,
  size: number,
): Generator<{ readonly count: number; readonly row: Uint8Array }> {
  for (let start = 0; start < bytes.length;) {
    let end = endOfMessage(bytes, start);
    let count = 1;
    for (let next; end < bytes.length && (next = endOfMessage(bytes, end)) - start <= size; end = next) count++;
    yield { count, row: bytes.subarray(start, end) };
    start = end;
  }
}
