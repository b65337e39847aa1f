/**
 * Chooses the snapshot to start from if the store lacks messages of the newest one. The log after an older snapshot may
 * still hold them; otherwise other nodes must. A single node reports the loss.
 */
import type { Lack } from "../../ports/journal.ts";
import type { Snapshot } from "./snapshot_format.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

export interface SnapshotChoice {
  /** `undefined` means that the log is applied from its beginning. */
  readonly snapshot: Snapshot | undefined;
  /** For the start report. */
  readonly disagreed: string;
  /** Whether no copy of the messages is left. */
  readonly isLost?: boolean;
  readonly done: string;
}

/** Further channels are counted but not named. */
const MAX_NAMED_CHANNELS = 20;

/**
 * `found` holds the valid snapshots, newest first, and is not empty. The log begins after `baseIndex`. `isSoleVoter` is
 * true for a single node. Returns `undefined` if the store has all messages of the newest snapshot.
 */
export function chooseSnapshot(
  found: readonly Snapshot[],
  baseIndex: number,
  isSoleVoter: boolean,
  lacking: (state: Uint8Array) => readonly Lack[],
): SnapshotChoice | undefined {
  const newest = found[0]!;
  const lacks = lacking(newest.state);
  if (lacks.length === 0) return undefined;
  const disagreed = `the store lacks messages that snapshot ${newest.mark.index} names: ${named(lacks)}`;
  const usable = found.filter(({ mark }) => mark.index >= baseIndex);
  const snapshot = usable.find(({ state }) => lacking(state).length === 0);
  if (snapshot !== undefined || baseIndex === 0) {
    const from = snapshot === undefined ? "its beginning" : `snapshot ${snapshot.mark.index}`;
    return {
      snapshot,
      disagreed,
      done: `the log is applied again from ${from} on: it still holds what the store lacks`,
    };
  }
  if (!isSoleVoter) {
    const done = "what the store lacks is fetched from other nodes before this one may lead";
    return { snapshot: newest, disagreed, done };
  }
  // The older the snapshot, the more of the messages are replayed from the log.
  const oldest = usable.at(-1) ?? newest;
  const done = `neither the log nor another node holds what the store lacks, it is lost: ${
    named(lacking(oldest.state))
  }`;
  return { snapshot: oldest, disagreed, isLost: true, done };
}

function rangeOf({ channel, from, to }: Lack): string {
  return `${channelLabel(channel)}: ${from === to ? `message ${to}` : `messages ${from} to ${to}`}`;
}

function named(lacks: readonly Lack[]): string {
  const rest = lacks.length > MAX_NAMED_CHANNELS ? [`and ${lacks.length - MAX_NAMED_CHANNELS} more channels`] : [];
  return [...lacks.slice(0, MAX_NAMED_CHANNELS).map(rangeOf), ...rest].join(", ");
}
