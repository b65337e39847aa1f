/** Finds the message that a mirror or source has stored for an origin sequence. */
import type { Clock } from "../../../ports/clock.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import type { StreamSource } from "../../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { readOriginTime } from "../../../protocol/messages/origin_time.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { type Micros, microsFromNanos, type StreamChannel } from "../../../streaming/mod.ts";
import { copyOf, type MessageStores, useStored } from "../read/stored_copy.ts";
import { originSequences } from "./source_positions.ts";

/** A source's messages have no index, so the stream is searched backwards, within these limits. */
const MESSAGES_MAX = 100_000;
const BYTES_MAX = 256 * 1024 * 1024;
const MESSAGES_AT_ONCE = 256;
const BYTES_AT_ONCE = 1024 * 1024;

const parts = new MessageParts();

export interface CopiedMessage {
  /** When the origin stored it; `undefined` if a source of an earlier release or of nats-server has copied it. */
  readonly time: Micros | undefined;
  /** `undefined` in a counter stream with sources, which stores sums. */
  readonly data: Uint8Array | undefined;
}

/** Returns `undefined` if the stream no longer has the message, or cannot read it now. */
export async function findCopy(
  deps: MessageStores & { readonly clock: Clock },
  channel: StreamChannel,
  origin: StreamSource,
  sequence: Sequence,
): Promise<CopiedMessage | undefined> {
  try {
    const { mirror, allow_msg_counter: isCounter } = channel.stream.config;
    if (mirror === undefined) {
      const found = await search(deps, channel, origin, sequence);
      return found && isCounter === true ? { ...found, data: undefined } : found;
    }
    return await useStored(deps, channel, sequence, sequence, (_sequence, buffer, start, end) => {
      const { time, data } = copiedIn(buffer, start, end);
      return { time: time ?? microsFromNanos(copyOf(sequence, buffer, start, end).time), data };
    });
  } catch (error) {
    if (error instanceof StoreFailed) return undefined;
    throw error;
  }
}

async function search(
  { reader, recorder, clock }: MessageStores & { readonly clock: Clock },
  { name, last }: StreamChannel,
  origin: StreamSource,
  wanted: Sequence,
): Promise<CopiedMessage | undefined> {
  const originSequenceIn = originSequences(origin);
  const pauses = new Pauses(clock);
  const first = () => Math.max(1, last - MESSAGES_MAX, recorder.channels.get(name)?.messages.first ?? Infinity);
  let found: CopiedMessage | undefined;
  let [isPassed, bytes] = [false, 0];
  const visit = (_sequence: Sequence, buffer: Uint8Array, start: Offset, end: Offset) => {
    bytes += end - start;
    parts.find(buffer, start, end);
    const sequence = originSequenceIn(buffer.subarray(parts.headersStart, parts.headersEnd)) ?? Infinity;
    isPassed ||= sequence <= wanted;
    if (sequence === wanted) found = copiedIn(buffer, start, end);
    return true;
  };
  for (let to = last; to >= first() && !isPassed && bytes < BYTES_MAX; to -= MESSAGES_AT_ONCE) {
    for (let at = Math.max(first(), to - MESSAGES_AT_ONCE + 1); at <= to;) {
      at = await reader.read(name, at, to, BYTES_AT_ONCE, visit);
      if (pauses.isDue) await pauses.pause();
    }
  }
  return found;
}

function copiedIn(buffer: Uint8Array, start: Offset, end: Offset): CopiedMessage {
  parts.find(buffer, start, end);
  return { time: readOriginTime(buffer, parts.subjectEnd, end), data: buffer.slice(parts.dataStart, parts.dataEnd) };
}
