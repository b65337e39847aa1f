/**
 * Before an update lowers the limits of a large indexed stream, the leader removes the excess messages in steps. The
 * update then removes only what was published meanwhile.
 *
 * Invariant: a step removes only messages that the new limits would remove if they were applied at that moment. Staged
 * publishes do not count towards the limits, because a full disk may still roll them back.
 */
import type { StreamConfig } from "../../protocol/jetstream/mod.ts";
import type { Channel } from "../../streaming/mod.ts";
import { ATOMIC_MAX, type RemovalDependencies, type RemovalRule, removeInSteps } from "./stepwise_removal.ts";

/** Whether applying `config` in one operation could stall the server. */
export function mayRemoveMany({ stream }: Channel, config: StreamConfig): boolean {
  const { index } = stream!;
  if (index?.isComplete !== true || index.size <= ATOMIC_MAX || config.sealed) return false;
  return lowersSubjectLimit(stream!.config, config) || exceedsTotals(config, index.size, index.bytes);
}

/** Rejects with NotCommitted. */
export async function removeExcess(deps: RemovalDependencies, channel: Channel, config: StreamConfig): Promise<void> {
  if (lowersSubjectLimit(channel.stream!.config, config)) {
    await removeInSteps(deps, channel, aboveSubjectLimit(channel, config.max_msgs_per_subject));
  }
  await removeInSteps(deps, channel, aboveTotals(channel, config));
}

function lowersSubjectLimit(present: StreamConfig, { max_msgs_per_subject: wanted }: StreamConfig): boolean {
  return wanted > 0 && (present.max_msgs_per_subject <= 0 || wanted < present.max_msgs_per_subject);
}

/** A stream with `discard: new` keeps the messages above its totals. */
function exceedsTotals({ discard, max_msgs, max_bytes }: StreamConfig, size: number, bytes: number): boolean {
  return discard === "old" && ((max_msgs > 0 && size > max_msgs) || (max_bytes > 0 && bytes > max_bytes));
}

function aboveSubjectLimit(channel: Channel, limit: number): RemovalRule {
  /** By subject id: the messages that this step removes. */
  const taken = new Map<number, number>();
  return {
    beginStep: () => (taken.clear(), true),
    removes(sequence, subject) {
      const count = taken.get(subject.id) ?? 0;
      const staged = Math.max(0, subject.last - channel.last);
      const isOldest = count > 0 || subject.first === sequence;
      if (!isOldest || subject.count - staged - count <= limit) return false;
      taken.set(subject.id, count + 1);
      return true;
    },
  };
}

function aboveTotals(channel: Channel, config: StreamConfig): RemovalRule {
  const index = channel.stream!.index!;
  let size = 0;
  let bytes = 0;
  let hasKept = false;
  return {
    beginStep() {
      ({ size, bytes } = index);
      index.visit(channel.last + 1, (_sequence, _subject, staged) => (size--, bytes -= staged, true));
      return !hasKept && exceedsTotals(config, size, bytes);
    },
    removes(_sequence, _subject, removed) {
      hasKept = !exceedsTotals(config, size, bytes);
      if (hasKept) return false;
      size--;
      bytes -= removed;
      return true;
    },
  };
}
