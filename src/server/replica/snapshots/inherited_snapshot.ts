/** Builds a snapshot from a Go server's state and this node's store. */
import type { InheritedState } from "../../../ports/predecessor.ts";
import { type ChannelStore, type MessageLog, StoreFailed } from "../../../ports/store.ts";
import { type ChannelLimits, limitsOf, type ResolvedLimits, UNLIMITED } from "../../../protocol/limits.ts";
import { isLater, type Sequence } from "../../../protocol/units.ts";
import { recoverState, SnapshotWriter } from "../../../streaming/mod.ts";

/** The per-message overhead in a store's byte count. */
const OVERHEAD_BYTES = 40;

/** Each channel begins at the first message within `limits`, which this server is about to commit. */
export function inheritedSnapshot(
  { clients, channels }: InheritedState,
  stores: ReadonlyMap<string, ChannelStore>,
  limits: ResolvedLimits,
): Uint8Array {
  const stored = channels.map((channel) => {
    const newest = stores.get(channel.name)?.messages.lastTimestamp ?? 0n;
    return { ...channel, lastTimestamp: newest > channel.lastTimestamp ? newest : channel.lastTimestamp };
  });
  const unlimited = { maxChannels: 0, channels: [{ pattern: ">", ...UNLIMITED }] };
  const { state } = recoverState(clients, stored, unlimited);
  const firstOf = (name: string): Sequence => {
    const messages = stores.get(name)?.messages;
    if (messages === undefined) return 0;
    return Math.min(firstWithin(messages, limitsOf(name, limits)), state.channels.get(name)!.last + 1);
  };
  const writing = new SnapshotWriter(state, { firstOf });
  while (writing.step());
  return writing.finish();
}

/** Returns the first message that the count and byte limits retain. */
function firstWithin(messages: MessageLog, { maxMessages, maxBytes }: ChannelLimits): Sequence {
  const { first, last, bytes } = messages;
  const byCount = maxMessages > 0 ? Math.max(first, last - maxMessages + 1) : first;
  if (maxBytes === 0 || bytes <= maxBytes) return byCount;
  let left = bytes;
  let byBytes = first;
  try {
    const read = messages.read(first, last, Number.MAX_SAFE_INTEGER, (sequence, _buffer, start, end) => {
      byBytes = sequence;
      if (left <= maxBytes) return false;
      left -= end - start + OVERHEAD_BYTES;
      return true;
    });
    // An asynchronous store has enforced its old limits, and enforces the new ones at the next append.
    if (isLater(read)) {
      read.catch(() => {});
      return byCount;
    }
  } catch (error) {
    // The same applies to a store with a corrupt message.
    if (!(error instanceof StoreFailed)) throw error;
  }
  return Math.max(byCount, byBytes);
}
