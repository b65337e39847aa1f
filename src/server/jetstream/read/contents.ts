/** The counters of a stream's state, and how many of its messages follow a position. */
import type { MessageLog } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { type Consumer, selectionOf, type StreamChannel } from "../../../streaming/mod.ts";

export interface Contents {
  /** `last + 1` when there are no messages. */
  readonly first: Sequence;
  readonly count: number;
  readonly bytes: number;
  /** The deleted or lost messages between the first and the last. */
  readonly gone: number;
  readonly subjects: number;
}

/** Like the channel's last sequence, the counters leave out publishes that are not stored yet. */
export function contentsOf({ stream, last }: StreamChannel, log: MessageLog): Contents {
  // Monitoring must not show an offline stream as empty. The store's counters may include removed messages.
  if (stream.isOffline === true) return { first: log.first, count: log.count, bytes: log.bytes, gone: 0, subjects: 0 };
  const { contents, staged, unstagedTotals } = stream;
  const unstaged = staged > 0 ? unstagedTotals : undefined;
  const totals = unstaged ?? contents;
  const first = totals.first || last + 1;
  const count = unstaged?.size ?? contents.countReadable(log);
  const gone = count === 0 ? 0 : last - first + 1 - count;
  return { first, count, bytes: totals.bytes, gone, subjects: totals.subjectCount };
}

/** Returns how many messages after `sequence` are for the consumer, plus the earlier ones that wait for their key. */
export function pendingAfter(consumer: Consumer, log: MessageLog, sequence: Sequence): number {
  const after = selectionOf(consumer)?.countAfter(sequence) ?? messagesAfter(consumer.sub.channel, log, sequence);
  return after + (consumer.dispatch.keys?.undelivered ?? 0);
}

/** Returns how many messages follow `sequence` in a channel-backed stream. */
export function messagesAfter(
  { stream, last }: StreamChannel,
  { first, count }: MessageLog,
  sequence: Sequence,
): number {
  // The store's end can be ahead of the stream's while a write is in flight.
  const next = Math.max(sequence + 1, first, stream.contents.first);
  const stored = Math.min(count, Math.max(0, last - next + 1));
  return Math.max(0, stored - stream.deletions.countFrom(next));
}
