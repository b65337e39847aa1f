/** Brings the message store up to a snapshot's state, with messages fetched from other nodes. */
import type { MessageSink, MessageSource } from "../../../ports/journal.ts";
import { type MessageLog, StoreFailed } from "../../../ports/store.ts";
import { wantsCompression } from "../../../protocol/jetstream/core.ts";
import { UNLIMITED } from "../../../protocol/limits.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { type ChannelSnapshot, removedRanges } from "../../../streaming/mod.ts";
import type { Recorder } from "../recorder.ts";
import { splitStored } from "../stored_message.ts";

/** The flush threshold, because stores may keep unflushed messages in memory. */
const UNWRITTEN_BYTES = 8 * 1024 * 1024;
/** Fewer removed messages in a row are fetched as placeholders, which is cheaper than a flush and another request. */
const SKIPPED_MIN = 4_096;

/** What is known of the channels that the store holds. */
export interface StoredChannelStatus {
  /** Whether the stored channel is an earlier incarnation. */
  outdated(channel: string): boolean;
  /** Returns the last sequence that is known to be committed, or `undefined` if this node knows no such channel. */
  certain(channel: string): Sequence | undefined;
  /** The channels whose messages after `certain` are unverified. A channel is removed once it has been checked. */
  readonly unverified: Set<string>;
}

/**
 * Makes the store hold every channel of the snapshot from its first to its last message. Other channels are deleted if
 * they are known or unverified; an unknown one may have been created after the snapshot. Stored messages are kept,
 * unverified ones only if other nodes hold the same, and missing ones are fetched from `source`. A call after a failure
 * resumes where the store ends. Leaves every channel without limits.
 */
export async function restoreMessages(
  channels: readonly ChannelSnapshot[],
  status: StoredChannelStatus,
  source: MessageSource,
  recorder: Recorder,
  pause: () => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const named = new Set(channels.map(({ name }) => name));
  const { outdated, certain, unverified } = status;
  for (const name of [...recorder.channels.keys()]) {
    const isGone = !named.has(name) && (unverified.has(name) || certain(name) !== undefined);
    if (isGone || outdated(name)) await recorder.deleteChannel(name);
  }
  const isBehind = channels.some(({ name, last }) => (recorder.channels.get(name)?.messages.last ?? 0) < last);
  if (isBehind && recorder.isLowOnSpace) {
    for (const channel of channels) {
      await freeRemoved(channel, recorder, pause);
    }
  }
  for (const channel of channels) {
    if (unverified.has(channel.name)) await verifyOrDrop(channel, certain(channel.name), source, recorder);
    unverified.delete(channel.name);
    await recorder.createChannel({ kind: "create channel", channel: channel.name });
    if (!recorder.channels.has(channel.name)) throw (await recorder.flushMessages()).get(channel.name);
    // The snapshot already states which messages the limits retained.
    recorder.limit(channel.name, UNLIMITED);
    recorder.setCompression(
      channel.name,
      channel.streams.some(({ metadata }) => wantsCompression(JSON.parse(metadata), true)),
    );
    await checkBeginning(channel, source, recorder);
    await fill(channel, source, recorder, pause);
    recorder.evictBefore(channel.name, beginning(channel));
  }
}

/** Frees the space of the stored messages that the snapshot no longer has. */
async function freeRemoved(channel: ChannelSnapshot, recorder: Recorder, pause: () => Promise<void>): Promise<void> {
  const messages = recorder.channels.get(channel.name)?.messages;
  if (messages === undefined) return;
  recorder.evictBefore(channel.name, beginning(channel));
  const [starts, ends]: [Sequence[], Sequence[]] = [[], []];
  for (const range of removedRanges(channel, Math.max(messages.first, 1), 1)) {
    if (range === undefined) await pause();
    else if (range[0] > messages.last) break;
    else starts.push(range[0]), ends.push(range[1]);
  }
  if (starts.length === 0 && (messages.footprint ?? 0) <= messages.bytes) return;
  await messages.compact?.({ isLive: (sequence) => !isInRanges(starts, ends, sequence), pause });
}

/** The ranges are ascending, and exclude their ends. */
function isInRanges(starts: readonly Sequence[], ends: readonly Sequence[], sequence: Sequence): boolean {
  let [low, high] = [0, ends.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ends[middle] ?? Infinity) <= sequence) low = middle + 1;
    else high = middle;
  }
  return (starts[low] ?? Infinity) <= sequence;
}

/** Drops the unverified messages after `certain`, unless other nodes hold the same. */
async function verifyOrDrop(
  { name, incarnation }: ChannelSnapshot,
  certain: Sequence | undefined,
  source: MessageSource,
  recorder: Recorder,
): Promise<void> {
  const messages = recorder.channels.get(name)?.messages;
  if (messages === undefined) return;
  const from = Math.max(messages.first, (certain ?? 0) + 1);
  if (messages.count > 0 && from <= messages.last) {
    if (await source.agrees(name, incarnation, from, messages.last)) return;
  }
  if (certain === undefined) await recorder.deleteChannel(name);
  else await messages.forgetAfter(certain);
}

/**
 * Empties a store that has lost its first messages. They may also have been evicted since the snapshot, so that counts as
 * a loss only if another node still holds one.
 */
async function checkBeginning(channel: ChannelSnapshot, source: MessageSource, recorder: Recorder): Promise<void> {
  const store = recorder.channels.get(channel.name)!;
  const from = Math.max(beginning(channel), 1);
  const missing = Math.min(store.messages.first - 1, channel.last);
  if (!store.messages.mayLackBeginning || missing < from) return;
  let isHeld = false;
  await source.fetch(channel.name, channel.incarnation, missing, missing, { take: () => isHeld = true, expired() {} });
  if (isHeld) await recorder.storeAgain(store, from);
}

/**
 * Fetches the messages from the end of the store to the end of the snapshot. If the start of that range has expired on
 * all nodes, the stored messages are older still and are dropped. If messages are lost, earlier ones are kept.
 */
async function fill(
  channel: ChannelSnapshot,
  source: MessageSource,
  recorder: Recorder,
  pause: () => Promise<void>,
): Promise<void> {
  const { messages } = recorder.channels.get(channel.name)!;
  if (messages.last >= channel.last) return;
  const from = Math.max(messages.last + 1, beginning(channel), 1);
  if (from > messages.last + 1) await messages.empty(from);
  const sink = sinkInto(messages, recorder);
  let next = from;
  for (const range of removedRanges(channel, from, SKIPPED_MIN)) {
    if (messages.skipRemoved === undefined) break;
    if (range === undefined) {
      await pause();
      continue;
    }
    const [gapStart, resumeAt] = range;
    if (next < gapStart) await source.fetch(channel.name, channel.incarnation, next, gapStart - 1, sink);
    next = Math.max(gapStart, messages.last + 1);
    if (next < resumeAt && messages.last === next - 1 && await messages.skipRemoved(resumeAt)) {
      next = sink.resumesAt = resumeAt;
    }
  }
  await source.fetch(channel.name, channel.incarnation, next, channel.last, sink);
  if (messages.last < channel.last) messages.skipTo(channel.last + 1);
  await messages.flush();
}

/** `resumesAt`: the message that follows a gap of removed ones, rather than lost ones. */
function sinkInto(
  messages: MessageLog,
  { reserve }: Recorder,
): MessageSink & { resumesAt: Sequence } {
  let unwritten = 0;
  return {
    resumesAt: 0,
    take(sequence, buffer, start, end) {
      const demand = { kind: "copy", bytes: end - start } as const;
      if (reserve?.refusalOf?.(demand) !== undefined) throw new StoreFailed("full", "no space left for its messages");
      reserve?.take?.(demand);
      if (sequence > messages.last + 1 && sequence !== this.resumesAt) messages.skipTo(sequence);
      const { timestamp, fieldsStart, fieldsEnd } = splitStored(buffer, start, end);
      messages.append(sequence, timestamp, buffer, fieldsStart, fieldsEnd);
      unwritten += end - start;
    },
    expired: (before) => messages.empty(before),
    room() {
      // Another program may take the space of unflushed messages, and the reserve then has to provide it.
      if (unwritten < Math.min(UNWRITTEN_BYTES, (reserve?.room?.()?.margin ?? Infinity) / 2)) return;
      unwritten = 0;
      return messages.flush();
    },
  };
}

/** Returns the first sequence that the snapshot retains. */
function beginning({ first, expiredBefore }: ChannelSnapshot): Sequence {
  return Math.max(first, expiredBefore);
}
