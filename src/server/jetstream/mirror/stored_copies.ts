/** Finds the messages that a mirror or source has stored for origin sequences. */
import { crc32 } from "node:zlib";
import type { Clock } from "../../../ports/clock.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { Pauses } from "../../../ports/time_slices.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { sourceKey, type StreamSource } from "../../../protocol/jetstream/mod.ts";
import { MessageParts } from "../../../protocol/messages/message_headers.ts";
import { readOriginTime } from "../../../protocol/messages/origin_time.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { copiesRange, microsFromNanos, type StreamChannel } from "../../../streaming/mod.ts";
import { copyOf, type MessageStores, useStored } from "../read/stored_copy.ts";
import type { CopyFingerprint, StoredCopies } from "./copy_evidence.ts";
import { originSequences } from "./source_positions.ts";

/** A source's messages have no index, so the stream is searched backwards from its last one, within these limits. */
const MESSAGES_MAX = 100_000;
const BYTES_MAX = 256 * 1024 * 1024;
const MESSAGES_AT_ONCE = 64;
const BYTES_AT_ONCE = 1024 * 1024;

const parts = new MessageParts();

type Dependencies = MessageStores & { readonly clock: Clock };

/** `wanted` is in ascending order. Returns `undefined` if the stream cannot be read now. */
export async function findCopies(
  deps: Dependencies,
  channel: StreamChannel,
  origin: StreamSource,
  wanted: readonly Sequence[],
): Promise<StoredCopies | undefined> {
  try {
    return await (channel.stream.config.mirror === undefined ? search : read)(deps, channel, origin, wanted);
  } catch (error) {
    if (error instanceof StoreFailed) return undefined;
    throw error;
  }
}

async function read(
  deps: Dependencies,
  channel: StreamChannel,
  origin: StreamSource,
  wanted: readonly Sequence[],
): Promise<StoredCopies> {
  const found = new Map<Sequence, CopyFingerprint>();
  const pauses = new Pauses(deps.clock);
  for (const sequence of wanted) {
    const copy = await useStored(deps, channel, sequence, sequence, (_sequence, buffer, start, end) => {
      const timestamp = microsFromNanos(copyOf(sequence, buffer, start, end, false).time);
      return { ...describe(channel, origin, buffer, start, end), timestamp };
    });
    if (copy !== undefined) found.set(sequence, copy);
    if (pauses.isDue) await pauses.pause();
  }
  return found;
}

async function search(
  { reader, recorder, clock }: Dependencies,
  channel: StreamChannel,
  origin: StreamSource,
  wanted: readonly Sequence[],
): Promise<StoredCopies> {
  const { after, last } = copiesRange(channel, sourceKey(origin));
  const oldest = () => recorder.channels.get(channel.name)?.messages.first ?? Infinity;
  const first = () => Math.max(after + 1, last - MESSAGES_MAX, oldest());
  const [found, isWanted, originSequenceIn] = [
    new Map<Sequence, CopyFingerprint>(),
    new Set(wanted),
    originSequences(origin),
  ];
  const pauses = new Pauses(clock);
  let [isPassed, bytes] = [false, 0];
  const visit = (_sequence: Sequence, buffer: Uint8Array, start: Offset, end: Offset) => {
    bytes += end - start;
    parts.find(buffer, start, end);
    const sequence = originSequenceIn(buffer.subarray(parts.headersStart, parts.headersEnd)) ?? Infinity;
    isPassed ||= sequence <= (wanted[0] ?? Infinity);
    if (isWanted.has(sequence)) found.set(sequence, describe(channel, origin, buffer, start, end));
    return true;
  };
  for (let to = last; to >= first() && !isPassed && bytes < BYTES_MAX; to -= MESSAGES_AT_ONCE) {
    for (let at = Math.max(first(), to - MESSAGES_AT_ONCE + 1); at <= to;) {
      at = await reader.read(channel.name, at, to, BYTES_AT_ONCE, visit);
      if (pauses.isDue) await pauses.pause();
    }
  }
  return found;
}

function describe(
  { stream: { config } }: StreamChannel,
  origin: StreamSource,
  buffer: Uint8Array,
  start: Offset,
  end: Offset,
): CopyFingerprint {
  parts.find(buffer, start, end);
  const time = readOriginTime(buffer, parts.subjectEnd, end);
  // A counter stores sums, and the user's consumer may deliver only headers.
  const isChanged = (config.allow_msg_counter === true && config.mirror === undefined) || origin.consumer !== undefined;
  const isRenamed = config.subject_transform !== undefined ||
    origin.subject_transforms?.some(({ dest }) => dest !== "");
  const subject = decodeText(buffer, parts.subjectStart, parts.subjectEnd);
  return {
    time,
    checksum: isChanged ? undefined : crc32(buffer.subarray(parts.dataStart, parts.dataEnd)),
    // A reply in JSON may not have the exact bytes of any other subject.
    subject: isRenamed || !/^[!-~]+$/.test(subject) ? undefined : subject,
  };
}
