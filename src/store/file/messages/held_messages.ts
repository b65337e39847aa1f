/** The in-memory state of a channel's log: its slices, what is evicted from them, and the highest assigned sequence. */
import type { ChannelLimits } from "../../../ports/store.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import { exceeds } from "../../retention.ts";
import { SIZE } from "../format/mod.ts";
import type { KnownSlice } from "../inventory.ts";
import type { EntryFinder } from "./entry_finder.ts";
import { OVERHEAD, type Slice } from "./slice.ts";
import { FileFailed } from "../../../ports/files.ts";
import { assert } from "../../../protocol/assert.ts";

/** Reading this many index entries takes a fraction of a millisecond. */
const MANY_ENTRIES = 1_024;

export class HeldMessages {
  first: Sequence = 0;
  last: Sequence = 0;
  count = 0;
  bytes = 0;
  lastTimestamp: Nanos = 0n;
  /** Ascending. All but the first hold only messages that are not evicted. */
  slices: Slice[] = [];
  /** Fully evicted slices. Their files are removed after the appends that evicted them are flushed. */
  evicted: Slice[] = [];
  /** A lower bound for `last`. It matters when there is no slice, or a gap after the last one. */
  numbered: Sequence = 0;
  /** Sequences below this were evicted at the last flush or explicitly, and stay evicted after a rollback. */
  floor: Sequence = 0;
  /** Slices, or tails of slices, whose files are missing. */
  #missing: readonly KnownSlice[] = [];
  readonly #entries: EntryFinder;

  constructor(entries: EntryFinder) {
    this.#entries = entries;
  }

  /** Installs the recovered slices. `numbered` is the highest assigned sequence. Call {@link recount} afterwards. */
  adopt(slices: readonly Slice[], missing: readonly KnownSlice[], numbered: Sequence): void {
    const isAscending = slices.every((each, i) => each.records === 0 || each.first > (slices[i - 1]?.last ?? 0));
    assert(isAscending, "slices are recovered in the order of their sequences");
    this.slices = [...slices];
    this.#missing = missing;
    // The sequences of missing slices are not reused, because the operator may restore the files.
    this.numbered = missing.reduce((last, each) => Math.max(last, each.last), numbered);
  }

  /** The slices on disk and the missing ones, for the inventory. */
  get contents(): readonly KnownSlice[] {
    const held = this.slices.filter(({ created }) => created).map(
      ({ number, first, flushed: { last, bytes, latest } }) => {
        return { number, first, last, bytes, time: Number(latest / 1_000_000n) };
      },
    );
    return [...held, ...this.#missing];
  }

  /** The number of the next slice. */
  get nextSlice(): number {
    return this.#missing.reduce((highest, each) => Math.max(highest, each.number), this.slices.at(-1)?.number ?? 0) + 1;
  }

  /** The slice with the record of a message, evicted or not. */
  sliceOf(sequence: Sequence): Slice | undefined {
    return this.slices.find((each) => each.first <= sequence && each.last >= sequence);
  }

  /** A compacted slice takes the place of adjacent ones. */
  replace(old: readonly Slice[], merged: Slice): void {
    const { first } = this;
    const place = this.slices.indexOf(old[0]!);
    this.slices = this.slices.toSpliced(place, old.length, merged);
    this.count += merged.liveCount - old.reduce((sum, { liveCount }) => sum + liveCount, 0);
    this.bytes += merged.liveBytes - old.reduce((sum, { liveBytes }) => sum + liveBytes, 0);
    if (place > 0) return;
    this.first = merged.first;
    this.evictBefore(first);
  }

  /** Makes `slice` the target of appends. */
  begin(slice: Slice): void {
    this.slices.push(slice);
    if (this.slices.length > 1 && this.slices[0]!.liveCount === 0) this.evicted.push(this.slices.shift()!);
  }

  /** Accounts for a message that was appended to the newest slice. `size` is its payload size. */
  add(sequence: Sequence, time: Nanos, size: number): void {
    if (this.count === 0) this.first = sequence;
    this.last = sequence;
    this.lastTimestamp = time;
    this.count++;
    this.bytes += size + OVERHEAD;
  }

  exceeds(limits: ChannelLimits): boolean {
    return exceeds(this.count, this.bytes, limits);
  }

  enforce(limits: ChannelLimits): void {
    while (this.exceeds(limits)) {
      const slice = this.slices[0]!;
      if (slice.liveCount === 1) this.#evictSlice(slice);
      else this.#evictUpTo(slice, this.first);
    }
  }

  evictBefore(sequence: Sequence): void {
    const limit = Math.min(sequence, this.last + 1);
    while (this.count > 0 && this.first < limit) {
      const slice = this.slices[0]!;
      if (slice.last < limit) this.#evictSlice(slice);
      else this.#evictPart(slice, limit);
    }
    this.floor = Math.max(this.floor, limit);
  }

  /** Evicts the messages of the first slice below `limit`, also if its index cannot be read. */
  #evictPart(slice: Slice, limit: Sequence): void {
    try {
      if (!this.#keepFrom(slice, limit)) this.#evictUpTo(slice, limit - 1);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      if (slice.contiguous) this.#evictUpTo(slice, limit - 1);
      // Only the index tells how many records a compacted slice has below `limit`. They count until the slice is evicted.
      else this.first = limit;
    }
  }

  /** Evicts all of the first slice. */
  #evictSlice(slice: Slice): void {
    this.count -= slice.liveCount;
    this.bytes -= slice.liveBytes;
    slice.liveCount = slice.liveBytes = 0;
    if (this.slices.length > 1) this.evicted.push(this.slices.shift()!);
    this.first = this.count === 0 ? this.last + 1 : this.slices[0]!.first;
  }

  /** Evicts the messages of the first slice up to `sequence`; others remain in it. */
  #evictUpTo(slice: Slice, sequence: Sequence): void {
    try {
      this.#evictEntries(slice, sequence);
    } catch (error) {
      if (!(error instanceof FileFailed) || !slice.contiguous) throw error;
      // The index only tells the sizes, so an eviction need not fail with it.
      for (; this.first <= sequence; this.first++) {
        const size = Math.floor(slice.liveBytes / slice.liveCount) - OVERHEAD;
        slice.evict(size);
        this.count--;
        this.bytes -= size + OVERHEAD;
      }
    }
  }

  #evictEntries(slice: Slice, sequence: Sequence): void {
    let at = this.first;
    const entries = this.#entries;
    while (at <= sequence && entries.find(slice, at)) {
      const found = entries.sequence;
      if (found > sequence) break;
      const size = entries.words[entries.at + SIZE]!;
      slice.evict(size);
      this.count--;
      this.bytes -= size + OVERHEAD;
      this.first = at = found + 1;
    }
    if (!slice.contiguous && entries.find(slice, at)) at = entries.sequence;
    this.first = at;
  }

  /** Evicts the first slice's messages below `sequence` by counting the others, if that reads far fewer entries. */
  #keepFrom(slice: Slice, sequence: Sequence): boolean {
    const kept = slice.last + 1 - sequence;
    if (!slice.contiguous || sequence - this.first < kept + MANY_ENTRIES) return false;
    const entries = this.#entries;
    let bytes = 0;
    for (let at = sequence; at <= slice.last; at++) {
      if (!entries.find(slice, at) || entries.sequence !== at) return false;
      bytes += entries.words[entries.at + SIZE]! + OVERHEAD;
    }
    this.count -= slice.liveCount - kept;
    this.bytes -= slice.liveBytes - bytes;
    slice.liveCount = kept;
    slice.liveBytes = bytes;
    this.first = sequence;
    return true;
  }

  /** Rolls back to the last flush and returns the slices that were never flushed. Call {@link recount} afterwards. */
  rollBack(): Slice[] {
    const slices = [...this.evicted, ...this.slices];
    this.evicted = [];
    this.slices = slices.filter((slice) => slice.flushed.records > 0);
    for (const slice of this.slices) if (slice.dirty) slice.rollBack();
    return slices.filter((slice) => slice.flushed.records === 0);
  }

  /** Sets everything that is derived from the slices, as if nothing were evicted. */
  recount(): void {
    const newest = this.slices.at(-1);
    this.last = Math.max(newest?.last ?? 0, this.numbered);
    this.lastTimestamp = newest?.lastTime ?? 0n;
    this.count = this.bytes = 0;
    for (const slice of this.slices) {
      this.count += slice.liveCount = slice.records;
      this.bytes += slice.liveBytes = slice.bytes;
    }
    this.first = this.slices[0]?.first ?? (this.last === 0 ? 0 : this.last + 1);
  }
}
