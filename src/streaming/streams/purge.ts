/** Purging an indexed stream. A channel-backed stream is purged by an `expire` operation, unless the purge advances it. */
import { ApiErrors, STREAM_KEY } from "../../protocol/jetstream/core.ts";
import type { Purge } from "../../protocol/operations/operations.ts";
import { type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Context, StreamChannel } from "../core/mod.ts";
import { forgetDeleted } from "./message_deletion.ts";
import { trim } from "./retention.ts";
import { encodeStreamRecord } from "./streams.ts";
import { ChannelContents, type SubjectIndex, SubjectPatterns } from "../contents/mod.ts";

export function purge(context: Context, operation: Purge): Outcome {
  const { channel: name, incarnation, filter, before, keep, advances } = operation;
  const channel = context.state.channels.get(name);
  if (channel?.stream === undefined || channel.incarnation !== incarnation) {
    return refused(ApiErrors.streamNotFound.description);
  }
  if (advances === true) return advance(context, channel, before);
  const { index } = channel.stream;
  if (index === undefined) return refused(ApiErrors.streamNotFound.description);
  const { size } = index;
  const end = before === 0 ? Infinity : before;
  if (filter === ">" && keep === 0) index.removeBefore(end);
  else {
    const matching = matchingBefore(index, filter, end);
    index.removeAll(matching.slice(0, Math.max(0, matching.length - keep)));
  }
  const count = size - index.size;
  // Evicting at once frees a full disk, but would be half of a filtered purge.
  if (count > 0) trim(context, channel, filter === ">");
  return { kind: "purged", count };
}

/**
 * Removes the messages before `next`. If `next` is beyond the end, the stream continues there. Invariants:
 *
 * - Skipped sequences are always below the first message, so they look like evicted ones to subscribers, snapshots and
 *   peers, and nothing iterates over them.
 * - `last` and `expiredBefore` depend only on replicated state, and never decrease.
 * - A store need not remember the new end until it has a message there. A standalone server recovers the end from the
 *   checkpoint that follows this operation, and a cluster node from its log or snapshot.
 */
function advance(context: Context, channel: StreamChannel, next: Sequence): Outcome {
  const { contents } = channel.stream;
  const { size } = contents;
  contents.removeBefore(next);
  const count = size - contents.size;
  channel.expiredBefore = Math.max(channel.expiredBefore, next);
  forgetDeleted(context, channel, channel.expiredBefore);
  // Publishes that were committed since the request may have reached `next`.
  if (next > channel.last + 1) {
    channel.last = next - 1;
    if (contents instanceof ChannelContents) contents.restartAt(next);
  }
  if (channel.last === 0) {
    channel.stream.purgedUnused = true;
    context.emit({
      kind: "metadata",
      channel: channel.name,
      key: STREAM_KEY,
      text: encodeStreamRecord(channel.stream),
    });
  }
  context.emit({ kind: "advance", channel: channel.name, next });
  trim(context, channel, true);
  return { kind: "purged", count };
}

/** Returns the sequences in ascending order. */
function matchingBefore(index: SubjectIndex, filter: string, end: Sequence): Sequence[] {
  const sequences: Sequence[] = [];
  index.visitMatching(new SubjectPatterns([filter]), 0, end - 1, (sequence) => sequences.push(sequence) > 0);
  return sequences;
}
