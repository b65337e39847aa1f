/**
 * A standalone server saves the index of a large stream when it stops. The next start continues from that summary and reads
 * only later messages; the checkpoints say what was removed since.
 */
import type { MessageLog } from "../../ports/store.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { VarintReader } from "../../protocol/bytes/varint.ts";
import {
  memoryOfMessages,
  readSummary,
  type StreamChannel,
  type StreamSummary,
  summaryOf,
} from "../../streaming/mod.ts";
import type { MemoryAdmission } from "../memory/mod.ts";

/** A smaller stream is read as quickly as its summary. */
const LEAST_BYTES = 64 * 1024 * 1024;

/** What an index takes while it is restored, as a multiple of its summary. */
const SUMMARY_COPIES = 2;

type Room = Pick<MemoryAdmission, "roomAtStart">;

export function keepSummary(channel: StreamChannel, messages: MessageLog | undefined, memory: Room): void {
  if (messages?.summary === undefined || messages.bytes < LEAST_BYTES) return;
  const { index, staged } = channel.stream;
  if (index?.isComplete !== true || staged > 0) return;
  // A summary is written from a copy of the index. The previous one stays valid.
  if (memoryOfMessages(channel.stream) < memory.roomAtStart) messages.summary.write(summaryOf(channel));
}

/** Returns `undefined` when there is no summary, or it describes other messages, or reading it may exhaust the memory. */
export async function findSummary(
  { stream }: StreamChannel,
  messages: MessageLog,
  memory: Room,
): Promise<StreamSummary | undefined> {
  if (messages.summary === undefined) return undefined;
  const summary = readSummary(
    messages.summary.read((bytes) => SUMMARY_COPIES * bytes <= memory.roomAtStart),
  );
  if (summary === undefined) return undefined;
  // Without checkpoints, nothing says what consumers have removed since.
  const isOutdated = stream.checkpoints.latest === undefined && stream.config.retention !== "limits" &&
    summary.last !== messages.last;
  return !isOutdated && await timeAt(messages, summary.last) === summary.time ? summary : undefined;
}

/** Returns a message's timestamp, or `undefined` if the message does not exist. */
async function timeAt(messages: MessageLog, sequence: Sequence): Promise<Nanos | undefined> {
  let time: Nanos | undefined;
  const parts = new MessageParts();
  const reader = new VarintReader();
  if (sequence < messages.first || sequence > messages.last) return undefined;
  await messages.read(sequence, sequence, 1, (_, buffer, start, end) => {
    parts.find(buffer, start, end);
    reader.reset(buffer, parts.timeStart, end);
    time = parts.timeStart === 0 ? 0n : reader.readInt64();
    return true;
  });
  return time;
}

/** Whether startup has read so much that a summary should be saved at once, in case this run ends in a crash. */
export function isWorthKeeping({ bytes, first, last }: MessageLog, from: Sequence): boolean {
  return bytes * (last - from + 1) / (last - first + 1) >= 8 * LEAST_BYTES;
}
