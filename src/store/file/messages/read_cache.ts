/** A channel's read cache, with a read-ahead that grows while reads are sequential. */
import type { Millis, Sequence } from "../../../protocol/units.ts";
import { type Checksum, ENTRY_WORDS } from "../format/mod.ts";
import type { ReadCacheBudget } from "../read_cache_budget.ts";
import { type Entries, firstEntryFrom, readEntries, recordOf } from "./index_reader.ts";
import type { Slice, SliceBlock } from "./slice.ts";
import { readRun } from "./slice_reader.ts";

/** Reading ahead begins with this many bytes. */
const FIRST_AHEAD = 64 * 1024;
/** It shrinks to this many while nothing that was read ahead is used. */
const LEAST_AHEAD = 2 * 1024;
/** This many readers at different positions in a channel can each keep a cached block. */
const MAX_BLOCKS = 4;
/** Entries without their messages (for evictions and times) are read in runs of this many. */
const ENTRIES_PER_READ = 1024;
/** The cache is cleared after this long without use. */
const IDLE_TIME: Millis = 1000;

export const NO_WORDS: Uint32Array = new Uint32Array(0);

export class ReadCache {
  readonly #budget: ReadCacheBudget;
  readonly #checksum: Checksum | undefined;
  readonly #limit: number;
  /** Most recently used first. */
  #blocks: SliceBlock[] = [];
  #ahead = FIRST_AHEAD;
  /** Whether a cached block has been used since the last load. */
  #wasHit = true;
  #used = false;
  #idleSince: Millis = -Infinity;
  #entries: Entries | undefined;
  #entriesOf: Slice | undefined;
  /** What {@link findEntry} found. */
  words: Uint32Array = NO_WORDS;
  at = 0;

  /** @param limit bytes read ahead at most  @param checksum undefined: what is read is not checked */
  constructor(budget: ReadCacheBudget, limit: number, checksum: Checksum | undefined) {
    this.#budget = budget;
    this.#limit = limit;
    this.#checksum = checksum;
  }

  /**
   * Returns a block with the message `sequence`, or with the next one in the slice's files; `undefined` if there is
   * none. Throws MessagesUnreadable or a port's error if that message cannot be read.
   */
  find(slice: Slice, sequence: Sequence, to: Sequence, maxBytes: number): SliceBlock | undefined {
    this.#used = true;
    const index = this.#blocks.findIndex((block) =>
      block.slice === slice && block.first <= sequence && block.last >= sequence
    );
    if (index >= 0) {
      this.#wasHit = true;
      const block = this.#blocks[index]!;
      if (index > 0) {
        this.#blocks.splice(index, 1);
        this.#blocks.unshift(block);
      }
      return block;
    }
    const record = recordOf(slice, sequence, this.#checksum);
    if (record >= slice.flushed.records) return undefined;
    return this.#load(slice, record, sequence, to, maxBytes);
  }

  #load(slice: Slice, record: number, sequence: Sequence, to: Sequence, maxBytes: number): SliceBlock {
    const goesOn = this.#blocks.some((block) => block.last === sequence - 1);
    const next = goesOn || this.#wasHit ? this.#ahead * 2 : Math.max(this.#ahead >> 1, LEAST_AHEAD);
    this.#ahead = Math.min(next, goesOn ? Infinity : FIRST_AHEAD, this.#limit);
    this.#wasHit = false;
    const average = Math.max(1, slice.bytes / slice.records);
    const wanted = this.#limit === 0
      ? to - sequence + 1
      : Math.ceil(Math.max(this.#ahead, Math.min(maxBytes, this.#limit, (to - sequence + 1) * average)) / average);
    const entries = readEntries(slice, record, Math.max(1, Math.min(wanted, 65536)), this.#checksum);
    const block = readRun(
      slice,
      entries,
      this.#limit === 0 ? maxBytes : Math.max(this.#ahead, Math.min(maxBytes, this.#limit)),
      this.#checksum,
    );
    this.#keep(block);
    return block;
  }

  #keep(block: SliceBlock): void {
    this.#blocks.unshift(block);
    this.#budget.bytes += block.data.length;
    this.#budget.all.add(this);
    this.#keepFirst(MAX_BLOCKS);
    this.#budget.evictOthers(this);
    if (this.#budget.isExceeded) this.#keepFirst(1);
  }

  #keepFirst(count: number): void {
    for (const { data } of this.#blocks.splice(count)) this.#budget.bytes -= data.length;
  }

  /**
   * Looks up the entry of the first record at or above `sequence` in a slice's files: it is left in {@link words} at
   * word {@link at}. `false` if there is none. Throws FileFailed.
   */
  findEntry(slice: Slice, sequence: Sequence): boolean {
    const record = this.#cachedRecordOf(slice, sequence) ?? recordOf(slice, sequence, this.#checksum);
    if (record >= slice.flushed.records) return false;
    let entries = this.#entries;
    if (
      entries === undefined || this.#entriesOf !== slice || record < entries.record ||
      record >= entries.record + entries.count
    ) {
      entries = readEntries(slice, record, ENTRIES_PER_READ, this.#checksum);
      this.#setEntries(entries, slice);
      this.#budget.all.add(this);
      this.#budget.evictOthers(this);
    }
    this.#used = true;
    this.words = entries.words;
    this.at = (record - entries.record) * ENTRY_WORDS;
    return true;
  }

  #setEntries(entries: Entries | undefined, slice: Slice | undefined): void {
    this.#budget.bytes += (entries?.words.byteLength ?? 0) - (this.#entries?.words.byteLength ?? 0);
    this.#entries = entries;
    this.#entriesOf = slice;
    this.words = NO_WORDS;
  }

  /** Avoids searching the index file of a slice with gaps if the cached entries cover `sequence`. */
  #cachedRecordOf(slice: Slice, sequence: Sequence): number | undefined {
    if (this.#entriesOf !== slice || slice.contiguous) return undefined;
    const { words, count, record } = this.#entries!;
    const found = firstEntryFrom(words, count, sequence);
    return found > 0 && found < count ? record + found : undefined;
  }

  /** Drops the cached data of one slice, or of all slices. */
  clear(slice?: Slice): void {
    if (slice === undefined || this.#entriesOf === slice) this.#setEntries(undefined, undefined);
    for (const block of this.#blocks) {
      if (slice === undefined || block.slice === slice) this.#budget.bytes -= block.data.length;
    }
    this.#blocks = slice === undefined ? [] : this.#blocks.filter((block) => block.slice !== slice);
    if (this.#blocks.length === 0 && this.#entries === undefined) this.#budget.all.delete(this);
  }

  maintain(now: Millis): void {
    if (this.#used) this.#idleSince = now;
    else if (now - this.#idleSince >= IDLE_TIME) this.clear();
    this.#used = false;
  }
}
