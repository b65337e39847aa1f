/** Permanently truncates the newest messages from a channel's slices. */
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import type { EntryFinder } from "./entry_finder.ts";
import { HEADER_SIZE, SIZE, VERSION_SIZE } from "../format/mod.ts";
import { type Extent, OVERHEAD, type Slice } from "./slice.ts";

/**
 * Truncates the log after `last`, which lies in a slice or in a gap after one. All slices must be flushed. Returns the
 * remaining slices, and is durable on return; a crash before that may leave the truncation partly done. Throws
 * FileFailed or StoreFailed `corrupt`.
 */
export function truncateSlices(
  slices: readonly Slice[],
  last: Sequence,
  entries: EntryFinder,
  { ports: { files } }: FileContext,
): Slice[] {
  const kept = slices.filter(({ first }) => first <= last);
  const newest = kept.at(-1)!;
  const extent = extentUpTo(newest, last, entries);
  for (const slice of slices.slice(kept.length).reverse()) {
    slice.close();
    slice.created = false;
    // These messages were never part of the channel, so they are not archived.
    files.remove(slice.index.path);
    files.remove(slice.data.path);
    // A slice that came back after an earlier one was truncated or removed would leave a gap.
    files.syncDirectory(slice.directory);
  }
  newest.flushed = extent;
  newest.rollBack();
  newest.cut();
  newest.closeWhenIdle = false;
  newest.data.syncNow();
  newest.index.syncNow();
  files.syncDirectory(newest.directory);
  return kept;
}

/** What the slice holds up to `last`, evicted records included. */
function extentUpTo(slice: Slice, last: Sequence, entries: EntryFinder): Extent {
  let records = 0;
  let bytes = 0;
  let end = VERSION_SIZE;
  let latest: Nanos = slice.firstTime;
  let lastTime: Nanos = slice.firstTime;
  let ordered = true;
  let found = 0;
  for (let at = slice.first; at <= last && entries.find(slice, at); at = found + 1) {
    if (entries.sequence > last) break;
    found = entries.sequence;
    const size = entries.words[entries.at + SIZE]!;
    const { time } = entries;
    if (time < lastTime) ordered = false;
    if (time > latest) latest = time;
    lastTime = time;
    records++;
    bytes += size + OVERHEAD;
    end = entries.offset + HEADER_SIZE + size;
  }
  return { last: found, records, bytes, end, latest, lastTime, ordered };
}
