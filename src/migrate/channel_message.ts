/** Messages as a channel keeps them, out of a row of copied ones. */
import { COPIED_HEAD } from "../protocol/administration.ts";
import { bytes as data, int64, message } from "../protocol/schema.ts";
import type { Nanos, Sequence } from "../protocol/units.ts";

export interface ChannelMessage {
  readonly sequence: Sequence;
  readonly data: Uint8Array;
  readonly timestamp: Nanos;
}

/** A row of a channel's messages without a gap; below `next` there are no others. */
export interface Row {
  readonly messages: readonly ChannelMessage[];
  readonly next: Sequence;
}

/** Of a stored message what a stream takes; the rest is passed over. */
const Stored = message({ data: data(4), timestamp: int64(5) });

/** `first`: the sequence of the first. Throws RangeError or Malformed where the bytes are no copied messages. */
export function messagesIn(bytes: Uint8Array, first: Sequence): ChannelMessage[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const messages: ChannelMessage[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + COPIED_HEAD;
    at = start + view.getUint32(at, true);
    const { data, timestamp } = Stored.decode(bytes, start, at);
    messages.push({ sequence: first + messages.length, data, timestamp });
  }
  return messages;
}
