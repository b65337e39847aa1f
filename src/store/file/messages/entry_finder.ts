/** Looks up a channel's index entries by sequence or time, in memory or in a slice's index file. */
import type { MessageLog } from "../../../ports/store.ts";
import type { Nanos, Offset, Sequence } from "../../../protocol/units.ts";
import { entryTime } from "../../memory/mod.ts";
import { entryOffset, entrySequence } from "../format/mod.ts";
import { NO_WORDS, type ReadCache } from "./read_cache.ts";
import type { Slice } from "./slice.ts";
import type { Tail } from "./tail.ts";

export class EntryFinder {
  /** What {@link find} found: the entry is at word `at` of `words`. */
  words: Uint32Array = NO_WORDS;
  at = 0;
  readonly #tail: Tail;
  readonly #cache: ReadCache;

  constructor(tail: Tail, cache: ReadCache) {
    this.#tail = tail;
    this.#cache = cache;
  }

  /** Looks for the first entry of the slice at or above `sequence`; `false` if there is none. Throws FileFailed. */
  find(slice: Slice, sequence: Sequence): boolean {
    const inMemory = this.#tail.first;
    if (sequence < inMemory && this.#cache.findEntry(slice, sequence)) {
      this.words = this.#cache.words;
      this.at = this.#cache.at;
      return true;
    }
    const wanted = Math.max(sequence, inMemory);
    const block = this.#tail.blockOf(wanted);
    if (block === undefined || block.slice !== slice) return false;
    this.words = block.entries;
    this.at = block.entryAt(wanted);
    return true;
  }

  /** Lets go of the found entry, whose block may have left the tail or the cache. */
  release(): void {
    this.words = NO_WORDS;
  }

  get sequence(): Sequence {
    return entrySequence(this.words, this.at);
  }

  get time(): Nanos {
    return entryTime(this.words, this.at);
  }

  /** The offset of the found record in the data file. */
  get offset(): Offset {
    return entryOffset(this.words, this.at);
  }

  /** Implements `MessageLog.searchFrom` over `slices`. */
  searchFrom(
    { first, last, count }: Pick<MessageLog, "first" | "last" | "count">,
    slices: readonly Slice[],
    from: Sequence,
    timestamp: Nanos,
  ): Sequence {
    if (last === 0) return 0;
    if (count === 0) return last + 1;
    if (from <= first && this.find(slices[0]!, first) && timestamp <= this.time) return first;
    return this.firstAfter(slices, Math.max(from, first), timestamp - 1n) ?? last + 1;
  }

  /** The lowest sequence from `first` on whose time is above `time`; `undefined` if there is none. */
  firstAfter(slices: readonly Slice[], first: Sequence, time: Nanos): Sequence | undefined {
    for (const slice of slices) {
      if (slice.latest <= time || slice.liveCount === 0 || slice.last < first) continue;
      const from = Math.max(slice.first, first);
      const found = slice.ordered ? this.#searchOrdered(slice, from, time) : this.#searchAll(slice, from, time);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  #searchOrdered(slice: Slice, from: Sequence, time: Nanos): Sequence {
    let low = from;
    let high = slice.last;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.find(slice, middle) && this.time > time) high = middle;
      else low = middle + 1;
    }
    return slice.contiguous || !this.find(slice, low) ? low : this.sequence;
  }

  #searchAll(slice: Slice, from: Sequence, time: Nanos): Sequence | undefined {
    for (let sequence = from; this.find(slice, sequence);) {
      const found = this.sequence;
      if (this.time > time) return found;
      sequence = found + 1;
    }
    return undefined;
  }
}
