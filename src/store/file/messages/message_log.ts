/** A channel's messages in files: appended, flushed, read; the newest are also in memory. */
import {
  type ChannelLimits,
  type CompactionRequest,
  type MessageLog,
  type MessageVisitor,
  StoreFailed,
} from "../../../ports/store.ts";
import {
  type Awaitable,
  isLater,
  type Millis,
  type Nanos,
  type Offset,
  type Sequence,
} from "../../../protocol/units.ts";
import { ReadCursor } from "../../memory/mod.ts";
import { limitsReached } from "../../retention.ts";
import type { FileContext } from "../context.ts";
import { truncateSlices } from "./truncation.ts";
import { EntryFinder } from "./entry_finder.ts";
import { FirstMarker } from "./first_marker.ts";
import { diskFailure, type FlushQueue, type WriteSteps } from "../disk/mod.ts";
import type { KnownSlice } from "../inventory.ts";
import { gapFiller } from "./gap_filler.ts";
import { GapMarker } from "./gap_marker.ts";
import { HeldMessages } from "./held_messages.ts";
import { readMessages } from "./message_reader.ts";
import { eraseMessage, rewriteMessage } from "./message_repair.ts";
import { ReadCache } from "./read_cache.ts";
import { Slice } from "./slice.ts";
import { LogCompactor } from "./log_compactor.ts";
import { SparseMark } from "./sparse_mark.ts";
import { LogFlusher } from "./log_flusher.ts";
import { removeSliceFiles, setFilesAside, sliceFiles } from "./slice_files.ts";
import { type SliceLimits, sliceLimits } from "./slice_limits.ts";
import { SummaryFile } from "./summary_file.ts";
import { Tail } from "./tail.ts";

/** The largest sequence gap that is filled. A larger one indicates a bug and would fill the disk. */
const MAX_GAP = 1_000_000;
/** A clock step back of this size starts a new slice. Smaller steps are too frequent in other servers' stores. */
const CLOCK_SET_BACK: Nanos = 60_000_000_000n;

export class FileMessageLog implements MessageLog {
  readonly #held: HeldMessages;
  readonly #tail: Tail;
  readonly #cache: ReadCache;
  readonly #filler: Uint8Array;
  #limits: ChannelLimits;
  #sliceLimits: SliceLimits;
  readonly #flusher: LogFlusher;
  readonly #flushes: FlushQueue;
  #warned = false;
  readonly #compactor: LogCompactor;
  /** On a cluster node that recovered without a valid `.first`: where the first slice begins. Otherwise 0. */
  #unmarkedFirst: Sequence = 0;
  /** The messages before this sequence were removed: it follows the last record without filler. */
  #resumesAt: Sequence = 0;

  readonly #entries: EntryFinder;
  readonly firstMarker: FirstMarker;
  readonly gapMarker: GapMarker;
  readonly summary: SummaryFile;
  readonly sparseMark: SparseMark;

  constructor(
    readonly channel: string,
    readonly directory: string,
    limits: ChannelLimits,
    readonly context: FileContext,
  ) {
    this.#tail = new Tail(context.checksum, context.blockPool, context.tailBudget);
    const { readBufferSize, crc } = context.options;
    this.#cache = new ReadCache(context.cacheBudget, readBufferSize, crc ? context.checksum : undefined);
    this.#entries = new EntryFinder(this.#tail, this.#cache);
    this.#held = new HeldMessages(this.#entries);
    this.#limits = limits;
    this.#sliceLimits = sliceLimits(context.options, limits);
    this.#filler = gapFiller(channel);
    this.firstMarker = new FirstMarker(directory, context);
    this.gapMarker = new GapMarker(directory, context);
    this.summary = new SummaryFile(directory, context);
    this.sparseMark = new SparseMark(directory, context);
    const shared = {
      channel,
      context,
      held: this.#held,
      tail: this.#tail,
      cache: this.#cache,
      firstMarker: this.firstMarker,
    };
    this.#flusher = new LogFlusher({ ...shared, directory });
    this.#flushes = this.#flusher.queue;
    this.#compactor = new LogCompactor({
      ...shared,
      sparseMark: this.sparseMark,
      flush: () => this.flushNow(),
      erase: (sequence) => this.#eraseStored(sequence),
    });
  }

  get first(): Sequence {
    return this.#held.first;
  }

  get last(): Sequence {
    return this.#held.last;
  }

  get count(): number {
    return this.#held.count;
  }

  get bytes(): number {
    return this.#held.bytes;
  }

  get footprint(): number {
    return this.#held.slices.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get largestSlice(): number {
    return this.#held.slices.reduce((largest, { bytes }) => Math.max(largest, bytes), 0);
  }

  get mayLackBeginning(): boolean {
    return this.#unmarkedFirst > 1 && this.#unmarkedFirst === this.first;
  }

  get lastTimestamp(): Nanos {
    return this.#held.lastTimestamp;
  }

  get missingMarkers(): number {
    return Number(!this.firstMarker.exists) + Number(!this.sparseMark.isSet);
  }

  /**
   * Installs the recovered slices (ascending) and the `missing` ones. Then reapplies earlier evictions, and the limits.
   */
  adopt(slices: readonly Slice[], missing: readonly KnownSlice[] = []): void {
    this.#held.adopt(slices, missing, this.gapMarker.endAfter(slices.at(-1)?.last ?? 0));
    this.context.largestSlice = Math.max(this.context.largestSlice, this.largestSlice);
    this.#recount(0);
    this.#held.enforce(this.#limits);
    const { maxAge } = this.#limits;
    const expired = maxAge > 0n ? this.context.expiredUpTo(maxAge) : -1n;
    if (expired >= 0n) this.evictBefore(this.#entries.firstAfter(slices, this.first, expired) ?? this.last + 1);
    const marked = this.firstMarker.read() ?? 0;
    this.#unmarkedFirst = this.context.options.replicated && marked === 0 ? slices[0]?.first ?? 0 : 0;
    this.evictBefore(marked);
    // A power loss dropped the last messages, so their sequences are reused. The new messages must not count as
    // evicted.
    if (marked > this.first) this.firstMarker.persist(this.first);
    this.#held.floor = this.first;
    this.#flusher.removeEvicted();
    this.#cache.clear();
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    this.#flushes.check();
    if (sequence <= this.last) return;
    const resumes = sequence === this.#resumesAt;
    if (this.last > 0 && sequence > this.last + 1 && !resumes) this.#fillGap(sequence, timestamp);
    this.#put(
      resumes ? this.#held.slices.at(-1)! : this.#writeSlice(timestamp),
      sequence,
      timestamp,
      fields,
      start,
      end,
    );
    if (this.#held.exceeds(this.#limits)) this.#enforceLimits();
    this.#flusher.writeIfFull();
  }

  #put(slice: Slice, sequence: Sequence, time: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    this.#held.add(sequence, time, this.#tail.put(slice, sequence, time, fields, start, end));
    if (slice.bytes > this.context.largestSlice) this.context.largestSlice = slice.bytes;
    this.#flusher.added();
  }

  #fillGap(until: Sequence, time: Nanos): void {
    if (until - this.last > MAX_GAP) {
      throw new StoreFailed("refused", `channel ${this.channel}: sequence ${until} is too far beyond ${this.last}`);
    }
    const slice = this.#held.slices.at(-1) ?? this.#writeSlice(time);
    for (let sequence = this.last + 1; sequence < until; sequence++) {
      this.#put(slice, sequence, time, this.#filler, 0, this.#filler.length);
    }
  }

  /**
   * Returns the slice to append to. Starts a new one if the current one is full, or if the clock was set back, so that
   * timestamps stay sorted for binary search in both.
   */
  #writeSlice(time: Nanos): Slice {
    const newest = this.#held.slices.at(-1);
    const takesMore = newest !== undefined && newest.last >= this.#held.numbered &&
      newest.number > this.#compactor.closedUpTo &&
      newest.lastTime - time < CLOCK_SET_BACK && newest.bytes < this.context.budget.slice &&
      !this.#sliceLimits.reached(newest, this.context.tick);
    if (takesMore) return newest;
    const slice = new Slice(this.#held.nextSlice, this.directory, this.context);
    slice.closeWhenIdle = false;
    if (newest !== undefined) {
      newest.closeWhenIdle = true;
      this.#flusher.closed(newest);
    }
    this.#held.begin(slice);
    return slice;
  }

  #enforceLimits(): void {
    if (!this.#warned) {
      this.#warned = true;
      this.context.ports.log.warn(limitsReached(this.channel, this.count, this.bytes, this.#limits));
    }
    this.#held.enforce(this.#limits);
  }

  setLimits(limits: ChannelLimits): void {
    this.#limits = limits;
    this.#sliceLimits = sliceLimits(this.context.options, limits);
  }

  evictBefore(sequence: Sequence, durably = false): void {
    this.context.used.add(this.directory);
    const before = this.first;
    this.#held.evictBefore(sequence);
    if (durably && this.first !== before) this.firstMarker.persist(this.first);
    if (!this.#flusher.isIdle) return;
    if (this.first !== before) this.firstMarker.moved(this.first);
    this.#flusher.removeUrgent();
    // On a full disk, the removed slices may have made room for the marker.
    if (durably) this.firstMarker.retry();
  }

  persistEvictions(): void {
    try {
      this.firstMarker.finish();
    } catch (error) {
      throw diskFailure(error);
    }
  }

  flush(): Awaitable<void> {
    return this.#flusher.flush();
  }

  /** As {@link flush}, without lag. */
  flushNow(): Awaitable<void> {
    return this.#flusher.flushNow();
  }

  /** Recomputes the counters after the slices have changed, and evicts below `floor`. */
  #recount(floor: Sequence): void {
    this.context.used.add(this.directory);
    this.#held.recount();
    if (floor > this.first) this.evictBefore(floor);
  }

  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Sequence {
    this.context.used.add(this.directory);
    this.#tail.isUsed = true;
    const cursor = new ReadCursor(Math.max(from, this.first), Math.min(to, this.last), maxBytes, visit);
    readMessages(cursor, this.#held.slices, this.#tail, this.#cache);
    return cursor.stopped ? cursor.next : Math.max(from, to + 1);
  }

  mend(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): boolean {
    this.context.used.add(this.directory);
    const slice = this.#held.sliceOf(sequence);
    if (slice === undefined || sequence >= this.#tail.first) return false;
    if (!rewriteMessage(slice, this.#entries, sequence, timestamp, fields, start, end)) return false;
    this.#cache.clear(slice);
    return true;
  }

  erase(sequence: Sequence): Awaitable<void> {
    const flushed = this.flushNow();
    if (isLater(flushed)) return flushed.then(() => this.erase(sequence));
    // Readers would find the content in the tail.
    this.#tail.trim(true);
    this.#compactor.erased(sequence);
    this.#eraseStored(sequence);
  }

  #eraseStored(sequence: Sequence): void {
    this.context.used.add(this.directory);
    const slice = this.#held.sliceOf(sequence);
    if (slice === undefined) return;
    this.summary.remove();
    this.context.wal?.erase();
    const error = eraseMessage(slice, this.#entries, sequence, this.context.options.sync);
    if (error !== undefined) {
      const content = `The content of message ${sequence} of channel ${this.channel}, which was deleted,`;
      this.context.ports.log.error(`${content} stays in ${slice.data.path}: ${error.message}`);
    }
    this.#cache.clear(slice);
  }

  compact(request: CompactionRequest): Promise<boolean> {
    this.context.used.add(this.directory);
    return this.#compactor.compact(request);
  }

  /** Resolves when no compaction is running. */
  stopCompacting(): Promise<void> {
    return this.#compactor.stop();
  }

  wasCompacted(sequence: Sequence): boolean {
    return this.sparseMark.isSet && this.#held.sliceOf(sequence) !== undefined;
  }

  async skipRemoved(sequence: Sequence): Promise<boolean> {
    this.context.used.add(this.directory);
    await this.#compactor.stop();
    await this.flushNow();
    // The gap must lie inside a slice: one between slices means lost files.
    if (this.#held.slices.at(-1)?.last !== this.last) return false;
    try {
      this.sparseMark.set();
    } catch (error) {
      throw diskFailure(error);
    }
    this.#tail.trim(true);
    this.#resumesAt = sequence;
    return true;
  }

  sequenceAt(timestamp: Nanos): Sequence {
    return this.searchFrom(0, timestamp);
  }

  searchFrom(from: Sequence, timestamp: Nanos): Sequence {
    this.context.used.add(this.directory);
    return this.#entries.searchFrom(this.#held, this.#held.slices, from, timestamp);
  }

  timestampAt(sequence: Sequence): Nanos {
    if (sequence < this.first || sequence > this.last) return 0n;
    this.context.used.add(this.directory);
    const [slice, entries] = [this.#held.sliceOf(sequence), this.#entries];
    if (slice === undefined) return 0n;
    try {
      return entries.find(slice, sequence) && entries.sequence === sequence ? entries.time : 0n;
    } catch (error) {
      throw diskFailure(error);
    }
  }

  forgetAfter(sequence: Sequence): Awaitable<void> {
    if (sequence >= this.last) return;
    const flushed = this.flushNow();
    if (isLater(flushed)) return flushed.then(() => this.forgetAfter(sequence));
    if (this.#compactor.isRunning) return this.#compactor.stop().then(() => this.forgetAfter(sequence));
    if (sequence < this.first) return this.empty(sequence + 1);
    this.#compactor.abort();
    this.#resumesAt = 0;
    this.summary.remove();
    this.gapMarker.cut(sequence);
    this.#held.numbered = Math.min(this.#held.numbered, sequence);
    this.#held.slices = truncateSlices(this.#held.slices, sequence, this.#entries, this.context);
    this.#tail.clear();
    this.#cache.clear();
    this.#recount(this.first);
  }

  skipTo(sequence: Sequence): void {
    this.#resumesAt = 0;
    this.evictBefore((this.gapMarker.gap?.to ?? -1) + 1);
    if (this.count > 0) this.gapMarker.write({ from: this.last + 1, to: sequence - 1 });
    else this.gapMarker.writeAfterEvicted(this.#held.slices.at(-1)?.last, sequence - 1);
    this.#held.numbered = sequence - 1;
    this.#recount(this.first);
  }

  empty(restartAt: Sequence = 0): Awaitable<void> {
    if (this.#flushes.running) return this.#flushes.whenIdle().then(() => this.empty(restartAt));
    if (this.#compactor.isRunning) return this.#compactor.stop().then(() => this.empty(restartAt));
    this.context.writer.check();
    this.release();
    if (!this.mayLackBeginning) removeSliceFiles(this.directory, this.context);
    else setFilesAside(this.directory, sliceFiles(this.directory, new Set(), this.context), this.context);
    this.#unmarkedFirst = 0;
    this.firstMarker.forget();
    this.gapMarker.cut(0);
    this.#held.numbered = restartAt > 0 ? restartAt - 1 : 0;
    this.#held.floor = 0;
    this.#recount(0);
  }

  /** The slices on disk and the missing ones, for the inventory. */
  get contents(): readonly KnownSlice[] {
    return this.#held.contents;
  }

  /** Leaves the files as the Go server would: without evicted slices or preallocated space. Throws FileFailed. */
  finish(): void {
    this.#flusher.removeEvicted(Infinity);
    for (const slice of this.#held.slices) slice.trim();
    this.firstMarker.finish();
  }

  /** Closes the files and drops all in-memory state, including unflushed messages. */
  release(): void {
    this.#compactor.abort();
    this.#resumesAt = 0;
    for (const slice of [...this.#held.slices, ...this.#held.evicted]) slice.close();
    this.#held.slices = [];
    this.firstMarker.close();
    this.#held.evicted = [];
    this.#tail.clear();
    this.#cache.clear();
    this.#flusher.released();
  }

  /** Removes some evicted slices, and returns whether it has. */
  removeEvicted(): boolean {
    return this.#flusher.isIdle && this.#flusher.removeEvicted() > 0;
  }

  /** Whether maintenance has work left, even if the log is not used again. */
  get isBusy(): boolean {
    return !this.#flusher.isIdle || this.#held.evicted.length > 0 || this.#compactor.isRunning ||
      this.firstMarker.needsRetry;
  }

  /** Frees idle caches, and preallocated space that the disk needs. */
  maintain(now: Millis): void {
    if (this.context.isLowOnSpace) this.#flusher.trimNewest();
    this.#cache.maintain(now);
    this.#entries.release();
    this.firstMarker.retry();
    this.#tail.maintain(now, this.#flushes.running);
  }

  /** Waits until no flush is in flight. */
  whenIdle(): Promise<void> {
    return this.#flushes.whenIdle();
  }

  /** Whether any data is unflushed, or written but not fsynced. */
  get unsynced(): boolean {
    return this.#flusher.dirty || this.#held.slices.some((slice) => slice.unsynced);
  }

  /** Yields the files that need an fsync. */
  *syncSteps(): WriteSteps {
    for (const slice of this.#held.slices) yield* slice.syncSteps();
  }
}
