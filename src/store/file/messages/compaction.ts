/**
 * Compaction merges adjacent slices into one that has only their live messages.
 *
 * - The merged slice keeps the first and the last record of its range, so slices stay adjacent, and a missing file is still
 *   detected. If one is dead, it is kept as an erased message, without headers and payload.
 * - It is written and synced under a temporary name, and then takes the number of the last slice that it replaces. After a crash
 *   there are either the old slices, or the new one and old ones that it overlaps, which recovery removes.
 * - Reading and writing go in steps, between which the server does other work.
 */
import { sleep } from "../../../ports/clock.ts";
import type { CompactionRequest } from "../../../ports/store.ts";
import { Malformed } from "../../../protocol/bytes/varint.ts";
import { dropContent } from "../../../protocol/messages/erased_message.ts";
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { entryTime } from "../../memory/mod.ts";
import type { FileContext } from "../context.ts";
import {
  ENTRY_SIZE,
  ENTRY_WORDS,
  entryBytes,
  entrySequence,
  HEADER_SIZE,
  placeEntry,
  sealEntry,
  SIZE,
  VERSION_SIZE,
  writeHeader,
} from "../format/mod.ts";
import { readEntries } from "./index_reader.ts";
import { OVERHEAD, Slice, type SliceBlock } from "./slice.ts";
import { readRun } from "./slice_reader.ts";

/** One step reads at most this many index entries, and this many bytes of messages. */
const ENTRIES_PER_STEP = 4096;
const BYTES_PER_STEP = 1024 * 1024;
/** A slice is rewritten when this share of it is dead. */
const DEAD_SHARE = 0.25;
/** A slice with fewer live bytes is merged with its neighbours. */
const SMALL_SLICE = 4 * 1024 * 1024;
const MERGED_MAX = 64 * 1024 * 1024;
const SYNC_CHECK_INTERVAL: Millis = 1;

/** The message log that is being compacted. */
export interface CompactedLog {
  /** The first message that is not evicted. */
  readonly first: Sequence;
  /** Whether the slice is still part of the log, and the compaction may go on. */
  holds(slice: Slice): boolean;
  /** Puts `merged`, whose files are synced under their temporary names, in the place of `slices`. Throws FileFailed. */
  replace(slices: readonly Slice[], merged: Slice): void;
}

/** The most bytes that a merged slice has: its live records, and its first and last one if they are dead. */
interface Kept {
  readonly first: number;
  readonly live: number;
  readonly last: number;
}

/** Returns the form in which the merged slice keeps a message, if it does. */
type Keep = (sequence: Sequence) => "whole" | "erased" | undefined;

const NOTHING_KEPT: Kept = { first: 0, live: 0, last: 0 };

function sizeOf({ first, live, last }: Kept): number {
  return first + live + last;
}

export class Compaction {
  readonly #log: CompactedLog;
  readonly #request: CompactionRequest;
  readonly #context: FileContext;

  constructor(log: CompactedLog, request: CompactionRequest, context: FileContext) {
    this.#log = log;
    this.#request = request;
    this.#context = context;
  }

  /**
   * `slices` are flushed and take no more messages. Resolves to `false` if some were left for lack of space. Rejects with
   * FileFailed or StoreFailed; the log is intact then.
   */
  async run(slices: readonly Slice[]): Promise<boolean> {
    const { budget, reserve } = this.#context;
    const mergedMax = Math.min(MERGED_MAX, budget.slice);
    const small = Math.min(SMALL_SLICE, mergedMax / 4);
    let isComplete = true;
    let group: Slice[] = [];
    let kept = NOTHING_KEPT;
    const endGroup = async () => {
      const isWorthIt = group.length > 1 || (group.length === 1 && isMostlyDead(group[0]!, kept.live));
      if (isWorthIt && sizeOf(kept) > reserve.available) isComplete = false;
      else if (isWorthIt) await reserve.lend(sizeOf(kept), () => this.#merge(group));
      group = [];
    };
    for (const slice of slices) {
      const own = await this.#measure(slice);
      const isCandidate = this.#log.holds(slice) && (own.live < small || isMostlyDead(slice, own.live));
      const joined = { first: kept.first, live: kept.live + own.live, last: own.last };
      // The reserve covers one slice, so a group is limited to the space that there is.
      const joins = isCandidate && slice.first - 1 === group.at(-1)?.last && joined.live <= mergedMax &&
        sizeOf(joined) <= reserve.available;
      if (!joins) await endGroup();
      if (isCandidate) group.push(slice);
      kept = joins ? joined : own;
    }
    await endGroup();
    return isComplete;
  }

  async #measure(slice: Slice): Promise<Kept> {
    let [head, live, last] = [-1, 0, 0];
    for (let record = 0; record < slice.records && this.#log.holds(slice);) {
      const { words, count } = readEntries(slice, record, ENTRIES_PER_STEP, this.#context.checksum);
      const { first } = this.#log;
      for (let at = 0; at < count * ENTRY_WORDS; at += ENTRY_WORDS) {
        const sequence = entrySequence(words, at), bytes = words[at + SIZE]! + OVERHEAD;
        last = sequence >= first && this.#request.isLive(sequence) ? 0 : bytes;
        live += bytes - last;
        if (head < 0 && sequence >= first && sequence < slice.last) head = last;
      }
      record += count;
      await this.#request.pause();
    }
    return { first: Math.max(0, head), live, last };
  }

  async #merge(group: readonly Slice[]): Promise<void> {
    // Eviction may have removed the oldest of them since they were measured.
    const slices = group.filter((slice) => this.#log.holds(slice));
    if (slices.length === 0) return;
    const isCurrent = () => slices.every((slice) => this.#log.holds(slice));
    const { number, directory, last } = slices.at(-1)!;
    const { first } = this.#log, start = Math.min(first, last);
    const merged = new Slice(number, directory, this.#context);
    const keep: Keep = (sequence) => {
      if (sequence >= first && this.#request.isLive(sequence)) return "whole";
      return sequence >= start && (merged.records === 0 || sequence === last) ? "erased" : undefined;
    };
    try {
      merged.begin();
      for (const slice of slices) {
        for (let record = 0; record < slice.records;) {
          record += this.#copyStep(slice, record, merged, keep);
          await this.#request.pause();
          if (!isCurrent()) return;
        }
      }
      await merged.data.sync();
      await merged.index.sync();
      // A file must not be closed while it is being synced.
      while (slices.some(({ data, index }) => data.pins + index.pins > 0)) {
        await sleep(this.#context.ports.clock, SYNC_CHECK_INTERVAL);
      }
      if (isCurrent()) this.#log.replace(slices, merged);
    } finally {
      if (!merged.created) {
        merged.data.discard();
        merged.index.discard();
      }
    }
  }

  /** Copies the kept messages among some records from `record` on. Returns how many records it has passed. */
  #copyStep(slice: Slice, record: number, merged: Slice, keep: Keep): number {
    const { checksum } = this.#context;
    const { words, count } = readEntries(slice, record, ENTRIES_PER_STEP, checksum);
    let skipped = 0;
    while (skipped < count && keep(entrySequence(words, skipped * ENTRY_WORDS)) === undefined) skipped++;
    if (skipped === count) return count;
    const rest = { words: words.subarray(skipped * ENTRY_WORDS), count: count - skipped, record: record + skipped };
    const block = readRun(slice, rest, BYTES_PER_STEP, checksum);
    append(merged, block, keep);
    return skipped + block.count;
  }
}

function isMostlyDead(slice: Slice, liveBytes: number): boolean {
  return slice.bytes - liveBytes >= DEAD_SHARE * slice.bytes;
}

/** Writes the kept messages of `block` to the files of `merged`. The block is overwritten. */
function append(merged: Slice, block: SliceBlock, keep: Keep): void {
  const { data, entries } = block;
  const { end: dataStart, records: firstRecord, checksum } = merged;
  for (let at = 0; at < block.count * ENTRY_WORDS; at += ENTRY_WORDS) {
    const sequence = entrySequence(entries, at);
    const form = keep(sequence);
    if (form === undefined) continue;
    const from = block.payloadStart(at, 0);
    const size = form === "whole" ? block.payloadSize(at) : erased(data, from + HEADER_SIZE, block.payloadSize(at));
    const to = merged.end - dataStart;
    const entry = (merged.records - firstRecord) * ENTRY_WORDS;
    data.copyWithin(to, from, from + HEADER_SIZE + size);
    // A header whose size is corrupt still passes a read, because the entry has the size.
    writeHeader(data, to, 0, size, checksum);
    entries.copyWithin(entry, at, at + ENTRY_WORDS);
    placeEntry(entries, entry, sequence, merged.end, size);
    sealEntry(entries, entry, checksum);
    merged.extend(sequence, entryTime(entries, entry), size);
  }
  merged.data.unsynced = merged.index.unsynced = true;
  merged.data.file.writeAt(data.subarray(0, merged.end - dataStart), dataStart);
  merged.index.file.writeAt(
    entryBytes(entries, 0, merged.records - firstRecord),
    VERSION_SIZE + firstRecord * ENTRY_SIZE,
  );
}

/** Erases the message at `start`, and returns its new size. A malformed one stays as it is, because nobody reads it. */
function erased(data: Uint8Array, start: number, size: number): number {
  try {
    return dropContent(data, start, start + size) - start;
  } catch (error) {
    if (error instanceof Malformed) return size;
    throw error;
  }
}

/**
 * Gives the files of `merged` the names of those of `replaced`. The old index goes first, so that no crash pairs an
 * index with the other slice's data: recovery rebuilds a missing index. Throws FileFailed.
 */
export function install(merged: Slice, replaced: Slice, { ports: { files } }: FileContext): void {
  replaced.close();
  files.remove(replaced.index.path);
  files.syncDirectory(merged.directory);
  merged.data.finish();
  files.syncDirectory(merged.directory);
  merged.index.finish();
  files.syncDirectory(merged.directory);
  merged.physicalEnd = merged.end;
  merged.recovered();
}
