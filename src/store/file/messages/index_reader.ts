/**
 * Reads the index of a slice. Corrupt entries are repaired on the fly, since they can be derived from the data file.
 */
import type { Sequence } from "../../../protocol/units.ts";
import { type Checksum, ENTRY_SIZE, ENTRY_WORDS, entrySequence, VERSION_SIZE } from "../format/mod.ts";
import { repairEntry } from "./entry_repair.ts";
import type { Slice } from "./slice.ts";

/** Index entries as read: entry `i` is that of record `record + i`. */
export interface Entries {
  readonly words: Uint32Array;
  readonly count: number;
  readonly record: number;
}

/** Reads the entries of up to `max` records in the index file from `record` on; at least one. Throws FileFailed. */
export function readEntries(slice: Slice, record: number, max: number, checksum: Checksum | undefined): Entries {
  const wanted = Math.min(max, slice.flushed.records - record);
  const words = new Uint32Array(wanted * ENTRY_WORDS);
  const read = slice.index.file.readAt(new Uint8Array(words.buffer), VERSION_SIZE + record * ENTRY_SIZE);
  const whole = Math.floor(read / ENTRY_SIZE);
  const count = checksum === undefined ? whole : checksum.firstWrongEntry(words, whole);
  if (count > 0) return { words, count, record };
  return { words: repairEntry(slice, record, slice.checksum), count: 1, record };
}

/** The number of the first record at or above `sequence`; `slice.flushed.records` if there is none. */
export function recordOf(slice: Slice, sequence: Sequence, checksum: Checksum | undefined): number {
  if (sequence <= slice.first) return 0;
  if (slice.contiguous) return Math.min(sequence - slice.first, slice.flushed.records);
  let low = 0;
  let high = slice.flushed.records;
  while (high - low > ENTRIES_PER_SEARCH) {
    // Probes at multiples of a fixed stride stay valid, and few, while the slice grows.
    const middle = Math.max(1, Math.round((low + high) / 2 / PROBE_STRIDE)) * PROBE_STRIDE;
    let probed = slice.probes.get(middle);
    if (probed === undefined) {
      slice.probes.set(middle, probed = entrySequence(readEntries(slice, middle, 1, checksum).words, 0));
    }
    if (probed < sequence) low = middle + 1;
    else high = middle;
  }
  while (low < high) {
    const { words, count } = readEntries(slice, low, high - low, checksum);
    const found = firstEntryFrom(words, count, sequence);
    low += found;
    if (found < count) break;
  }
  return low;
}

/** A search in a slice with gaps reads this many entries at once; it remembers the probes that led there. */
const ENTRIES_PER_SEARCH = 256;
const PROBE_STRIDE = 128;

/** Returns the number of the first of `count` entries at or above `sequence`; `count` if there is none. */
export function firstEntryFrom(words: Uint32Array, count: number, sequence: Sequence): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (entrySequence(words, middle * ENTRY_WORDS) < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}
