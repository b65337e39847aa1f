/**
 * Recovers message moves that a shutdown or crash interrupted. If the copy is in the store, the original is
 * acknowledged or removed; otherwise the move did not happen. Only a standalone server needs this, because a cluster
 * replays its log.
 */
import type { ChannelStore, RecoveredChannel, RecoveredState, RecoveredSubscription } from "../../ports/store.ts";
import { readProvenance } from "../../protocol/messages/letter_headers.ts";
import { MessageParts } from "../../protocol/messages/message_headers.ts";
import type { Original } from "../../protocol/operations/operations.ts";
import type { Sequence } from "../../protocol/units.ts";
import { copiedBy, COPY_PREFIX, copyKey, hasAckRetention } from "../../streaming/mod.ts";

/** Completes the interrupted moves, in the store and in the recovered state. Rejects with StoreFailed. */
export async function finishCopies(recovered: RecoveredState): Promise<RecoveredState> {
  const channels = new Map(recovered.channels);
  for (const [name, channel] of recovered.channels) {
    const announced = [...channel.notes ?? []].filter(([key]) => key.startsWith(COPY_PREFIX));
    if (announced.length === 0) continue;
    const done: Original[] = [];
    for (const [key, text] of announced) {
      const original = { channel: name, incarnation: 0, ...copiedBy(key) };
      const [sequence = "", ...target] = text.split(" ");
      if (await isStored(channels.get(target.join(" "))?.store, Number(sequence), original)) done.push(original);
    }
    // Retention applies the ack of a dead letter when the stream has been read, and deletes the record then.
    const kept = new Set(
      hasAckRetention(channel.notes) ? done.filter((each) => each.subscriptionId > 0).map(copyKey) : [],
    );
    channels.set(
      name,
      await resolveCopies(channel, done, announced.map(([key]) => key).filter((key) => !kept.has(key))),
    );
  }
  return { ...recovered, channels };
}

/** Whether the message at `at` is the copy; another may have taken that sequence. If it is evicted, a repeat is the safe choice. */
async function isStored(target: ChannelStore | undefined, at: Sequence, original: Original): Promise<boolean> {
  if (target === undefined || at > target.messages.last || at < target.messages.first) return false;
  let isCopy = false;
  await target.messages.read(at, at, 1, (_sequence, buffer, start, end) => {
    const parts = new MessageParts();
    parts.find(buffer, start, end);
    const from = readProvenance(buffer.subarray(parts.headersStart, parts.headersEnd));
    isCopy = from?.channel === original.channel && from.sequence === original.sequence;
    return false;
  });
  return isCopy;
}

async function resolveCopies(
  channel: RecoveredChannel,
  done: readonly Original[],
  keys: readonly string[],
): Promise<RecoveredChannel> {
  const { store: { messages, subscriptions: log, notes: metadata } } = channel;
  const subscriptions = channel.subscriptions.map((each): RecoveredSubscription => {
    const isDone = (sequence: Sequence) =>
      done.some((original) => original.sequence === sequence && concerns(original, each, channel.subscriptions));
    for (const sequence of each.pending) if (isDone(sequence)) log.acknowledge(each.state.id, sequence);
    return { ...each, pending: each.pending.filter((sequence) => !isDone(sequence)) };
  });
  for (const { subscriptionId, sequence } of done) if (subscriptionId === 0) messages.evictBefore(sequence + 1, true);
  // The intent records are deleted last.
  await log.flush();
  for (const key of keys) metadata?.delete(key);
  await metadata?.flush();
  return { ...channel, subscriptions, notes: new Map([...channel.notes ?? []].filter(([key]) => !keys.includes(key))) };
}

/** Whether the original was for this subscription, or for its group. */
function concerns(
  { subscriptionId }: Original,
  { state }: RecoveredSubscription,
  all: readonly RecoveredSubscription[],
): boolean {
  if (state.id === subscriptionId) return true;
  const meant = all.find((each) => each.state.id === subscriptionId);
  return state.queueGroup !== "" && meant?.state.queueGroup === state.queueGroup;
}
