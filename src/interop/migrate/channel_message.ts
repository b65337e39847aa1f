/** Decodes a batch of a channel's stored messages. */
import { messagesIn as storedIn } from "../../protocol/messages/copied_messages.ts";
import { bytes as data, int64, message } from "../../protocol/bytes/schema.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

export interface ChannelMessage {
  readonly sequence: Sequence;
  readonly data: Uint8Array;
  readonly timestamp: Nanos;
  /** Set if a JetStream client published it with headers, which a channel's copy leaves out. */
  readonly hasHeaders?: true;
}

/** Consecutive messages of a channel. No other message exists below `next`. */
export interface Row {
  readonly messages: readonly ChannelMessage[];
  readonly next: Sequence;
}

/** The fields of a stored message that a stream needs. */
const Stored = message({ data: data(4), timestamp: int64(5), headers: data(100) });

/** `first`: the first message's sequence. Throws RangeError or Malformed for an invalid batch. */
export function messagesIn(bytes: Uint8Array, first: Sequence): ChannelMessage[] {
  return [...storedIn(bytes)].map((stored, i) => {
    const { data, timestamp, headers } = Stored.decode(stored);
    return { sequence: first + i, data, timestamp, ...headers.length > 0 && { hasHeaders: true } };
  });
}
