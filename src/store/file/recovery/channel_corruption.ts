/**
 * Handles corrupt or missing slices on a cluster node: finds the intact prefix of a channel, and quarantines the other
 * slices when the caller decides to.
 */
import type { Corruption, StoreFailed } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import { type FileMessageLog, setFilesAside, type Slice, sliceFiles } from "../messages/mod.ts";
import { corruptionText } from "./recovery_failure.ts";
import { channelLabel } from "../../../protocol/channel_labels.ts";

/** A slice that could not be recovered. `number` is Infinity for a file with an invalid name. */
export interface BadSlice {
  readonly number: number;
  readonly refusal: StoreFailed;
}

/**
 * Checks the recovered slices (ascending) against the unrecoverable ones, each other and the persisted first sequence,
 * and installs the readable ones in `messages`. Returns what is corrupt or missing, or `undefined`.
 */
export function channelCorruption(
  messages: FileMessageLog,
  found: readonly Slice[],
  bad: readonly BadSlice[],
  context: FileContext,
): Corruption | undefined {
  const worst = bad.toSorted((a, b) => a.number - b.number)[0];
  const readable = found.filter(({ number }) => worst === undefined || number < worst.number);
  const lost = lostBeginning(readable, messages.firstMarker.read());
  const sound = lost === undefined ? readable.slice(0, soundCount(readable, messages)) : [];
  messages.adopt(worst === undefined ? found : readable);
  if (worst === undefined && sound.length === found.length) return undefined;
  const after = sound.at(-1)?.last ?? 0;
  const what = lost ??
    (sound.length < readable.length
      ? `messages ${after + 1} to ${readable[sound.length]!.first - 1} are missing in ${messages.directory}`
      : corruptionText(worst!.refusal));
  return {
    text: `${channelLabel(messages.channel)}: ${what}`,
    refusal: worst?.refusal,
    setAside() {
      // Some slices may have been fully evicted and removed since.
      const kept = sound.filter(({ created }) => created);
      const names = sliceFiles(messages.directory, new Set(kept.map(({ number }) => number)), context);
      const aside = setFilesAside(messages.directory, names, context);
      messages.adopt(kept);
      const left = messages.count === 0 ? "nothing" : `messages ${messages.first} to ${messages.last}`;
      return `${left} of ${channelLabel(messages.channel)} could be kept, the rest was set aside in ${aside}`;
    },
  };
}

/**
 * Returns the number of slices before the first unexpected gap. A replicated log only has the gap recorded in `.gap`,
 * and gaps that compaction left inside a slice.
 */
function soundCount(slices: readonly Slice[], { gapMarker, sparseMark }: FileMessageLog): number {
  const known = gapMarker.read();
  const hasLoss = (slice: Slice) => sparseMark.isSet ? slice.hasUnknownLoss : !slice.contiguous;
  const isGap = (from: Sequence, to: Sequence) =>
    from <= to && (known === undefined || from < known.from || to > known.to);
  const gap = slices.findIndex((slice, i) =>
    hasLoss(slice) || (i > 0 && isGap(slices[i - 1]!.last + 1, slice.first - 1))
  );
  return gap < 0 ? slices.length : gap;
}

/** Describes the messages that are missing before the first slice although they were not evicted. */
function lostBeginning(found: readonly Slice[], marked: Sequence | undefined): string | undefined {
  const first = found[0];
  if (first === undefined || marked === undefined || first.first <= marked) return undefined;
  return `messages ${marked} to ${first.first - 1} are missing before file "${first.data.path}"`;
}
