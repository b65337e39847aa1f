/** Deleting single messages. A channel-backed stream keeps their sequences, because its store keeps their records. */
import { Text } from "../../protocol/errors.ts";
import { COUNTER_CHANGED } from "../../protocol/jetstream/core.ts";
import type { DeleteMessage } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import { runsOf, sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel, Context, Stream, StreamChannel } from "../core/mod.ts";
import { rewindCounter } from "./counters.ts";
import { trim } from "./retention.ts";

/** A stream with this many deleted sequences must be purged before more are deleted. */
const DELETED_MAX = 1_000_000;
/** The number of consecutive sequences that one metadata record covers. */
const RECORD_SPAN = 1_000;
const PREFIX = "holes/";

export function deleteMessage(context: Context, operation: DeleteMessage): Outcome {
  const { channel: name, incarnation, sequence } = operation;
  const channel = context.state.channels.get(name);
  if (channel?.stream === undefined || channel.incarnation !== incarnation) return refused(Text.unknownChannel);
  const { deletions, index, contents } = channel.stream;
  const notFound = refused(`sequence ${sequence} not found`);
  if (index !== undefined) {
    if (!rewindCounter(channel.stream, operation)) return refused(COUNTER_CHANGED);
    if (index.remove(sequence) === undefined) return notFound;
    trim(context, channel, true);
    return { kind: "done" };
  }
  const { last, expiredBefore, limits: { maxMessages } } = channel;
  const evictedBefore = maxMessages > 0 ? Math.min(last - maxMessages + 1, contents.first || last + 1) : 0;
  forgetDeleted(context, channel, Math.max(expiredBefore, evictedBefore));
  if (sequence < 1 || sequence > last || sequence < expiredBefore || deletions.has(sequence)) return notFound;
  if (deletions.size >= DELETED_MAX) {
    return refused(`more than ${DELETED_MAX} messages were deleted one by one: purge the stream`);
  }
  contents.remove(sequence);
  // The first sequence differs between nodes, so the set includes messages that this node has evicted.
  deletions.add(sequence);
  record(context, channel, spanOf(sequence));
  // The store must not begin before the stream does: deleted sequences below the first message are forgotten.
  trim(context, channel);
  return { kind: "done" };
}

/** Removes the messages below `first` from a channel-backed stream, together with the deleted sequences among them. */
export function forgetDeleted(context: Context, channel: Channel, first: Sequence): void {
  const { stream } = channel;
  if (stream === undefined) return;
  stream.contents.followStore(first);
  for (const span of new Set(stream.deletions.takeBefore(first).map(spanOf))) record(context, channel, span);
}

/** Writes the records of all deleted sequences. */
export function recordAllDeleted(context: Context, channel: StreamChannel): void {
  for (const span of new Set(channel.stream.deletions.sorted.map(spanOf))) record(context, channel, span);
}

function spanOf(sequence: Sequence): number {
  return Math.floor(sequence / RECORD_SPAN);
}

function record(context: Context, { name, stream }: StreamChannel, span: number): void {
  const deleted = stream.deletions.between(span * RECORD_SPAN, (span + 1) * RECORD_SPAN);
  const text = deleted.length === 0 ? undefined : runsOf(deleted).join(" ");
  context.emit({ kind: "metadata", channel: name, key: PREFIX + span, text });
}

/** Restores the deleted sequences from a channel's metadata records, up to the last stored message. */
export function restoreDeleted({ deletions }: Stream, metadata: ReadonlyMap<string, string>, last: Sequence): void {
  const records = [...metadata].filter(([key]) => key.startsWith(PREFIX)).map(([, text]) =>
    text.split(" ").map(Number)
  );
  for (const runs of records.sort((a, b) => a[0]! - b[0]!)) {
    for (const sequence of sequencesIn(runs)) if (sequence <= last) deletions.add(sequence);
  }
}
