/** Builds the machine's state from the recovered store. */
import type { Log } from "../../ports/log.ts";
import type { RecoveredState } from "../../ports/store.ts";
import type { ResolvedLimits } from "../../protocol/limits.ts";
import type { Nanos } from "../../protocol/units.ts";
import { emptyState, recoverState, type State } from "../../streaming/mod.ts";
import type { Recorder } from "../replica/mod.ts";

/** Returns the timestamp of the newest message in the store, or 0. */
export function newestTimestamp(recovered: RecoveredState | undefined): Nanos {
  const times = [...recovered?.channels.values() ?? []].map(({ store }) => store.messages.lastTimestamp);
  return times.reduce((newest, time) => time > newest ? time : newest, 0n);
}

/**
 * Adopts the recovered channel stores and returns the machine's initial state. A cluster's node uses only the messages,
 * because the rest is in the replicated log.
 */
export function initialState(
  recovered: RecoveredState | undefined,
  recorder: Recorder,
  settings: { readonly clustered: boolean; readonly limits: ResolvedLimits },
  log: Log,
): State {
  const channels = [...recovered?.channels.values() ?? []];
  for (const channel of channels) recorder.adopt(channel.store);
  if (settings.clustered) return emptyState();
  const { state, repairs, warnings } = recoverState(
    recovered?.clients ?? [],
    channels.map(({ store, subscriptions, highestSubscriptionId, notes: metadata = new Map() }) => {
      const { last, lastTimestamp } = store.messages;
      return { name: store.name, last, lastTimestamp, subscriptions, highestSubscriptionId, notes: metadata };
    }),
    settings.limits,
  );
  for (const warning of warnings) log.warn(warning);
  for (const repair of repairs) recorder.repair(repair);
  for (const { store: { name, messages } } of channels) {
    const { last } = state.channels.get(name)!;
    if (last > messages.last) recorder.advance(name, last + 1);
  }
  return state;
}
