/**
 * Detects messages whose files are missing, from the inventory, orphaned indexes and gaps in slice numbers. Messages
 * that limits would have evicted anyway are not reported.
 */
import { type ChannelLimits, type Loss, StoreFailed } from "../../../ports/store.ts";
import { type Nanos, nanosFromMillis, type Sequence } from "../../../protocol/units.ts";
import { entryTime } from "../../memory/mod.ts";
import { exceeds } from "../../retention.ts";
import { type FileContext, join } from "../context.ts";
import { ENTRY_SIZE, ENTRY_WORDS, entrySequence, SIZE, VERSION_SIZE } from "../format/mod.ts";
import type { KnownSlice } from "../inventory.ts";
import { type FileMessageLog, OVERHEAD, type Slice } from "../messages/mod.ts";
import { channelLabel } from "../../../protocol/channel_labels.ts";

/** Messages `first` to `last` of a slice that are not there any more. */
export interface MissingPart extends KnownSlice {
  /** The data file exists, but ends before these messages. */
  readonly isPart: boolean;
}

/**
 * Compares a channel's recovered slices (ascending) with the expected ones. With `truncateUnexpectedEof` the operator
 * accepts data loss, so none is reported. Throws FileFailed.
 */
export function findMissing(
  { channel, directory, firstMarker }: Pick<FileMessageLog, "channel" | "directory" | "firstMarker">,
  found: readonly Slice[],
  names: ReadonlySet<string>,
  limits: ChannelLimits,
  context: FileContext,
): readonly MissingPart[] {
  const { ports: { clock, files }, options, known, unclean } = context;
  const left = [...names].filter((name) =>
    /^msgs\.\d{1,15}\.idx$/.test(name) && !names.has(name.replace(/idx$/, "dat"))
  );
  if (options.truncateUnexpectedEof) {
    for (const name of left) files.remove(join(directory, name));
    return [];
  }
  const expected = known?.get(channel)?.slices ??
    [...left.flatMap((name) => readLeftIndex(directory, name, context)), ...(unclean ? [] : numberGaps(found))];
  const missing: MissingPart[] = [];
  const present = new Map(found.map((slice) => [slice.number, slice]));
  for (const slice of expected) {
    const there = present.get(slice.number);
    if (there === undefined) missing.push({ ...slice, isPart: names.has(`msgs.${slice.number}.dat`) });
    else if (there.last < slice.last) missing.push({ ...slice, first: there.last + 1, isPart: true });
  }
  if (missing.length === 0) return missing;
  missing.sort((a, b) => a.number - b.number);
  return withoutEvicted(missing, found, limits, firstMarker.read() ?? 0, clock.wall());
}

/** Returns the gaps in slice numbers that are also gaps in sequences. Only externally removed files leave those. */
function numberGaps(found: readonly Slice[]): KnownSlice[] {
  return found.flatMap(({ number, first, firstTime }, i) => {
    const before = found[i - 1];
    if (before === undefined || number === before.number + 1 || first === before.last + 1) return [];
    const time = Number(firstTime / 1_000_000n);
    return [{ number: before.number + 1, first: before.last + 1, last: first - 1, bytes: 0, time }];
  });
}

/** Reads the range of an index whose data file is missing. Throws FileFailed. */
function readLeftIndex(directory: string, name: string, { openFiles, checksum }: FileContext): KnownSlice[] {
  const index = openFiles.handle(join(directory, name));
  try {
    const { file } = index;
    const words = new Uint32Array(Math.floor((file.size() - VERSION_SIZE) / ENTRY_SIZE) * ENTRY_WORDS);
    file.readAt(new Uint8Array(words.buffer), VERSION_SIZE);
    const count = checksum.firstWrongEntry(words, words.length / ENTRY_WORDS);
    if (count === 0) return [];
    const last = (count - 1) * ENTRY_WORDS;
    let bytes = 0;
    for (let at = SIZE; at < count * ENTRY_WORDS; at += ENTRY_WORDS) bytes += words[at]! + OVERHEAD;
    const time = Number(entryTime(words, last) / 1_000_000n);
    const number = parseInt(name.slice("msgs.".length));
    return [{ number, first: entrySequence(words, 0), last: entrySequence(words, last), bytes, time }];
  } catch (error) {
    // An invalid index is no evidence of lost messages.
    if (error instanceof StoreFailed) return [];
    throw error;
  } finally {
    index.close();
  }
}

/**
 * Filters out the parts that would be evicted by now: by limits, or because they precede the first sequence `marked`.
 */
function withoutEvicted(
  missing: readonly MissingPart[],
  found: readonly Slice[],
  limits: ChannelLimits,
  marked: Sequence,
  now: Nanos,
): MissingPart[] {
  return missing.filter((part) => {
    if (part.last < marked || (limits.maxAge > 0n && now - nanosFromMillis(part.time) > limits.maxAge)) return false;
    const others = missing.filter(({ first }) => first > part.last);
    const newer = found.filter(({ first }) => first > part.last);
    const count = newer.reduce((sum, { records }) => sum + records, 0) +
      others.reduce((sum, { first, last }) => sum + last - first + 1, 0);
    const bytes = [...newer, ...others].reduce((sum, each) => sum + each.bytes, 0);
    return !exceeds(count + 1, bytes + 1, limits);
  });
}

/** Describes a missing part for the operator. */
export function missingLoss(
  { channel, directory }: Pick<FileMessageLog, "channel" | "directory">,
  { number, first, last, isPart }: MissingPart,
): Loss {
  const which = first === last ? `message ${first} is` : `messages ${first} to ${last} are`;
  const path = join(directory, `msgs.${number}.dat`);
  const why = isPart ? `file "${path}" ends too early` : `there is no file "${path}" any more`;
  return {
    problem: `${channelLabel(channel)}: ${which} missing: ${why}. Put it back while the server is stopped, or ` +
      "start once with -file_truncate_bad_eof to go on without",
  };
}
