/** Reads single messages from the store. */
import { MessageParts } from "../../../protocol/message_headers.ts";
import { decodeText } from "../../../protocol/text.ts";
import { type Awaitable, isLater, millisFromNanos, type Nanos, type Sequence } from "../../../protocol/units.ts";
import { VarintReader } from "../../../protocol/varint.ts";
import type { Channel } from "../../../streaming/mod.ts";
import type { MessageReader, Recorder } from "../../replica/mod.ts";

const NONE = new Uint8Array(0);
const parts = new MessageParts();
const varints = new VarintReader();

/** Access to the channels' message logs. */
export interface MessageStores {
  readonly reader: MessageReader;
  readonly recorder: Recorder;
}

export interface StoredCopy {
  readonly sequence: Sequence;
  readonly subject: string;
  readonly time: Nanos;
  readonly headers: Uint8Array;
  readonly data: Uint8Array;
}

/** Returns the first remaining message from `from` to `to`. Unreadable messages are skipped. */
export function readStored(
  stores: MessageStores,
  channel: Channel,
  from: Sequence,
  to: Sequence = from,
): Awaitable<StoredCopy | undefined> {
  const { name, stream } = channel;
  const messages = stores.recorder.channels.get(name)?.messages;
  if (messages === undefined) return undefined;
  const last = Math.min(to, messages.last);
  let found: StoredCopy | undefined;
  for (let at = Math.max(from, messages.first, 1); at <= last && found === undefined;) {
    const next = stores.reader.read(name, at, last, 1, (sequence, buffer, start, end) => {
      if (stream !== undefined && !stream.contents.retains(sequence)) return true;
      found = copyOf(sequence, buffer, start, end);
      return false;
    });
    if (isLater(next)) return next.then((at) => found ?? readStored(stores, channel, at, last));
    at = next;
  }
  return found;
}

function copyOf(sequence: Sequence, buffer: Uint8Array, start: number, end: number): StoredCopy {
  parts.find(buffer, start, end);
  varints.reset(buffer, parts.timeStart, end);
  return {
    sequence,
    subject: decodeText(buffer, parts.subjectStart, parts.subjectEnd),
    time: parts.timeStart === 0 ? 0n : varints.readInt64(),
    headers: parts.headersEnd > parts.headersStart ? buffer.slice(parts.headersStart, parts.headersEnd) : NONE,
    data: buffer.slice(parts.dataStart, parts.dataEnd),
  };
}

/** Formats a time as RFC 3339 with nanoseconds, as the JetStream API does. 0 becomes Go's zero time. */
export function apiTime(time: Nanos): string {
  if (time === 0n) return "0001-01-01T00:00:00Z";
  const seconds = secondsText(Math.floor(millisFromNanos(time) / 1_000));
  const fraction = String(time % 1_000_000_000n).padStart(9, "0").replace(/0+$/, "");
  return fraction === "" ? `${seconds}Z` : `${seconds}.${fraction}Z`;
}

/** The last result of {@link secondsText}. Formatting a date is slow, and neighboring messages share their second. */
let formatted = { seconds: NaN, text: "" };

function secondsText(seconds: number): string {
  if (seconds !== formatted.seconds) {
    formatted = { seconds, text: new Date(seconds * 1_000).toISOString().slice(0, 19) };
  }
  return formatted.text;
}
