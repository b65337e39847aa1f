/** The work that an operation leaves to later steps. It is done before the next run of operations is applied. */
import { type Context, recordRemovals, selectInAdvance } from "./core/mod.ts";
import { moveSomeCursors, releaseSome } from "./consumers/mod.ts";
import type { SnapshotGuard } from "./snapshot/mod.ts";

const SELECTED_AT_ONCE = 256;

export function hasDeferredWork({ cursorMoves, unrecordedRemovals, unreleased, unselected }: Context): boolean {
  return cursorMoves !== undefined || unrecordedRemovals.size + unreleased.size + unselected.length > 0;
}

export function doDeferredStep(changing: SnapshotGuard): void {
  const context = changing.unreplicated;
  const { state: { channels }, unreleased, unselected } = context;
  const [channel] = unreleased;
  if (channel !== undefined && unreleased.delete(channel) && channels.get(channel.name) === channel) {
    releaseSome(changing.channel(channel), channel);
  }
  // A snapshot in progress has had the purged channel since the purge.
  moveSomeCursors(context);
  recordRemovals(context);
  for (const consumer of unselected.splice(-SELECTED_AT_ONCE)) {
    if (channels.get(consumer.sub.channel.name)?.consumers.get(consumer.name) === consumer) selectInAdvance(consumer);
  }
}
