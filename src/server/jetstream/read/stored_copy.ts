/** Reads single messages from the store. */
import type { MemoryAdmission } from "../../memory/mod.ts";
import { latin1, writeDigits } from "../../../protocol/bytes/bytes.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { decodeText, encodeText } from "../../../protocol/bytes/text.ts";
import { type Awaitable, isLater, type Nanos, type Offset, type Sequence } from "../../../protocol/units.ts";
import { VarintReader } from "../../../protocol/bytes/varint.ts";
import type { Channel } from "../../../streaming/mod.ts";
import type { MessageReader, Recorder } from "../../replica/mod.ts";

export const API_TIME_BYTES = 33;
const DAY_NANOS = 86_400e9, DAY: Nanos = BigInt(DAY_NANOS);
const COLON = 0x3a, DOT = 0x2e, ZERO = 0x30, UTC = 0x5a;

const timeBytes = new Uint8Array(API_TIME_BYTES);
/** The date that was written last. Formatting one is slow. */
let day = { start: 0n, text: "1970-01-01T" };

/** Many requests in one turn may each read such a message, which is garbage at once. */
const LARGE_MESSAGE = 256 * 1024;
const NONE = new Uint8Array(0);
const parts = new MessageParts();
const varints = new VarintReader();

/** Access to the channels' message logs. */
export interface MessageStores {
  readonly reader: MessageReader;
  readonly recorder: Recorder;
  readonly memory: MemoryAdmission;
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
  return useStored(stores, channel, from, to, copyOf);
}

/** As {@link readStored}, without the data. */
export function readHead(
  stores: MessageStores,
  channel: Channel,
  from: Sequence,
  to: Sequence = from,
): Awaitable<Omit<StoredCopy, "data"> | undefined> {
  return useStored(
    stores,
    channel,
    from,
    to,
    (sequence, buffer, start, end) => copyOf(sequence, buffer, start, end, false),
  );
}

/** Makes a result of the stored message `buffer[start, end)`, which is valid only during the call. */
export type StoredUse<T> = (sequence: Sequence, buffer: Uint8Array, start: Offset, end: Offset) => NonNullable<T>;

/** As {@link readStored}, without a copy. */
export function useStored<T>(
  stores: MessageStores,
  channel: Channel,
  from: Sequence,
  to: Sequence,
  use: StoredUse<T>,
): Awaitable<T | undefined> {
  const { name, stream } = channel;
  const messages = stores.recorder.channels.get(name)?.messages;
  if (messages === undefined) return undefined;
  const last = Math.min(to, messages.last);
  let found: T | undefined;
  for (let at = Math.max(from, messages.first, 1); at <= last && found === undefined;) {
    const next = stores.reader.read(name, at, last, 1, (sequence, buffer, start, end) => {
      if (stream !== undefined && !stream.contents.retains(sequence)) return true;
      if (end - start >= LARGE_MESSAGE) stores.memory.budget.reclaim();
      found ??= use(sequence, buffer, start, end);
      return false;
    });
    if (isLater(next)) return next.then((at) => found ?? useStored(stores, channel, at, last, use));
    at = next;
  }
  return found;
}

export function copyOf(sequence: Sequence, buffer: Uint8Array, start: number, end: number, hasData = true): StoredCopy {
  parts.find(buffer, start, end);
  varints.reset(buffer, parts.timeStart, end);
  return {
    sequence,
    subject: decodeText(buffer, parts.subjectStart, parts.subjectEnd),
    time: parts.timeStart === 0 ? 0n : varints.readInt64(),
    headers: parts.headersEnd > parts.headersStart ? buffer.slice(parts.headersStart, parts.headersEnd) : NONE,
    data: hasData ? buffer.slice(parts.dataStart, parts.dataEnd) : NONE,
  };
}

/** Formats a time as RFC 3339 with nanoseconds, as the JetStream API does. 0 becomes Go's zero time. */
export function apiTime(time: Nanos): string {
  return latin1(timeBytes, 0, writeApiTime(time, timeBytes, 0));
}

/** Writes {@link apiTime}, in at most {@link API_TIME_BYTES}, and returns the offset after it. */
export function writeApiTime(time: Nanos, into: Uint8Array, at: Offset): Offset {
  if (time === 0n) return encodeText("0001-01-01T00:00:00Z", into, at);
  let nanos = Number(time - day.start);
  if (nanos < 0 || nanos >= DAY_NANOS) {
    const sinceMidnight = (time % DAY + DAY) % DAY;
    const start = time - sinceMidnight;
    day = { start, text: new Date(Number(start / 1_000_000n)).toISOString().slice(0, -"00:00:00.000Z".length) };
    nanos = Number(sinceMidnight);
  }
  const seconds = Math.floor(nanos / 1e9);
  at = writeDigits(seconds / 3600, 2, into, encodeText(day.text, into, at));
  into[at] = COLON;
  into[writeDigits(seconds / 60 % 60, 2, into, at + 1)] = COLON;
  into[writeDigits(seconds % 60, 2, into, at + 4)] = DOT;
  at = writeDigits(nanos - seconds * 1e9, 9, into, at + 7);
  while (into[at - 1] === ZERO) at--;
  if (into[at - 1] === DOT) at--;
  into[at] = UTC;
  return at + 1;
}
