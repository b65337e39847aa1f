/** The write-ahead log of one node. Each batch of entries is one write, and one fsync covers all earlier writes. */
import { FileFailed, type Files, isShortage } from "../../ports/files.ts";
import type { Seal } from "../../ports/seal.ts";
import { checksumOf } from "../wire/mod.ts";
import { makeDurableDirectory } from "./durable_directory.ts";
import { SyncWatermark } from "./sync_watermark.ts";
import { WalCache, type WalEntry } from "./wal_cache.ts";
import { BASE, ENTRY, MARK, recordSize, RESTART, SEGMENT_HEADER, writeRecord } from "./wal_format.ts";
import type { WalIndex } from "./wal_index.ts";
import { readRun } from "./wal_reader.ts";
import { lossOf, recoverWal, type WalCorruption } from "./wal_recovery.ts";
import { type Segment, WalSegments } from "./wal_segments.ts";
import { assert } from "../../protocol/assert.ts";

export type { WalEntry } from "./wal_cache.ts";

export interface WalOptions {
  /** The cluster identity, 16 bytes; zeros while there is none. */
  readonly identity: Uint8Array;
  readonly segmentBytes?: number;
  /** The number of recent entries to cache. */
  readonly cacheEntries?: number;
  /** Encrypts payloads. */
  readonly seal?: Seal | undefined;
}

/** A new segment starts after this many bytes, unless `segmentBytes` is set. */
export const SEGMENT_BYTES = 8 * 1024 * 1024;
/** The initial size of the write buffer, and the size above which a small write releases it. */
const BUFFER_BYTES = 64 * 1024, MAX_IDLE_BUFFER_BYTES = 1024 * 1024;
const NO_PAYLOAD = new Uint8Array(0);

export class Wal {
  readonly corruption: WalCorruption | undefined;
  /**
   * Set if the log is readable but may have lost its newest synced records. The caller must persist that fact before it
   * writes to the log, because the next sync moves the watermark.
   */
  readonly loss: string | undefined;
  /** The size of the torn write that recovery truncated. */
  readonly torn: number;
  /** The last segment ended in zeros: preallocated space, or lost writes if `sync` is off. */
  readonly endedInZeros: boolean;
  readonly #index: WalIndex;
  readonly #segments: WalSegments;
  readonly #cache: WalCache;
  readonly #watermark: SyncWatermark;
  #identity: Uint8Array;
  #chain: number;
  /**
   * The durable offset of the active segment. `#wanted` is the offset that must become durable, which excludes marks.
   */
  #synced = 0;
  #wanted = 0;
  /** The highest `synced` in a record of the active segment. Corruption below it is not a torn write. */
  #told = 0;
  /** The remains of a failed write were truncated, but that is not durable yet. */
  #cuttingOff = false;
  #syncing: Promise<void> | undefined;
  #failed: unknown;
  #isClosed = false;
  #commit: number;
  #slab = new Uint8Array(BUFFER_BYTES);

  /** Opens or creates the log in `directory`. Throws FileFailed; corruption is reported in {@link corruption}. */
  constructor(files: Files, readonly directory: string, readonly options: WalOptions) {
    makeDurableDirectory(files, directory);
    this.#watermark = new SyncWatermark(files, directory);
    const recovered = recoverWal(files, directory);
    this.#index = recovered.index;
    this.#chain = recovered.chain;
    this.#commit = recovered.commit;
    this.#identity = options.identity;
    this.corruption = recovered.corruption;
    this.loss = lossOf(directory, recovered, this.#watermark);
    this.torn = recovered.torn;
    const last = recovered.segments.at(-1);
    this.endedInZeros = last !== undefined && last.end > last.size;
    this.#cache = new WalCache(options.cacheEntries ?? 512);
    this.#segments = new WalSegments(files, directory, recovered.segments);
    if (this.corruption === undefined) this.#syncRecovered();
  }

  get baseIndex(): number {
    return this.#index.baseIndex;
  }

  get baseTerm(): number {
    return this.#index.baseTerm;
  }

  get lastIndex(): number {
    return this.#index.lastIndex;
  }

  get lastTerm(): number {
    return this.#index.lastTerm;
  }

  /** The highest commit index recorded in a mark. */
  get commitHint(): number {
    return this.#commit;
  }

  get bytes(): number {
    return this.#segments.bytes;
  }

  /** Whether there are entries that are not yet durable. */
  get unsynced(): boolean {
    return this.#synced < this.#wanted;
  }

  /** Sets the cluster identity for the headers of future segments. */
  setIdentity(identity: Uint8Array): void {
    this.#identity = identity;
  }

  /** Returns the term of entry `index` or of the base, or `undefined` if the log does not hold it. */
  term(index: number): number | undefined {
    return this.#index.term(index);
  }

  /** The kind of entry `index`, which the log must hold. Throws RangeError. */
  kind(index: number): number {
    return this.#index.kind(index);
  }

  /** Returns the size of the stored payloads from `from` to `to`. */
  bytesBetween(from: number, to: number): number {
    let total = 0;
    for (let i = Math.max(from, this.baseIndex + 1); i <= to && this.#index.has(i); i++) total += this.#index.length(i);
    return total;
  }

  /**
   * Returns the entries in `[from, to)` that fit into `maxBytes`, but at least one. Throws RangeError or FileFailed.
   */
  read(from: number, to: number, maxBytes: number): WalEntry[] {
    const found: WalEntry[] = [];
    let bytes = 0;
    while (from + found.length < to) {
      const index = from + found.length;
      const size = recordSize(this.#index.length(index));
      if (found.length > 0 && bytes + size > maxBytes) break;
      const cached = this.#cache.get(index);
      if (cached === undefined) bytes += this.#load(index, to, maxBytes - bytes, found);
      else {
        assert(cached.index === index && cached.term === this.term(index), "a cached entry is the one in the log");
        found.push(cached);
        bytes += size;
      }
    }
    return found;
  }

  /**
   * Appends consecutive entries, which replace any entries from the first one's index on. With `durably`, all writes
   * are durable on return. Throws FileFailed, after which nothing was appended.
   */
  append(entries: readonly WalEntry[], durably = false): void {
    const first = entries[0];
    if (first === undefined) return;
    if (first.index > this.lastIndex + 1 || first.index <= this.baseIndex) {
      throw new RangeError(`cannot append entry ${first.index} to the log (${this.baseIndex}, ${this.lastIndex}]`);
    }
    const stored = this.options.seal === undefined
      ? entries.map((entry) => entry.payload)
      : entries.map((entry) => this.options.seal!.seal(entry.payload));
    const size = stored.reduce((sum, payload) => sum + recordSize(payload.length), 0);
    const segment = this.#segmentFor(size);
    const slab = this.#scratchFor(size);
    let at = 0;
    let chain = this.#chain;
    for (let i = 0; i < entries.length; i++) {
      const { index, term, kind } = entries[i]!;
      const payload = stored[i]!;
      assert(index === first.index + i, "entries are written with consecutive indexes");
      const record = { type: ENTRY + kind, index, term, synced: this.#synced };
      chain = writeRecord(slab, at, record, payload, checksumOf(payload), chain);
      at += recordSize(payload.length);
    }
    const start = segment.size;
    this.#write(segment, slab.subarray(0, at), chain, durably);
    this.#indexEntries(entries, stored, segment.number, start);
    if (durably) this.#advanceSynced(segment, segment.size);
  }

  /** Blocks until all records are durable. Throws FileFailed, after which the log is unusable. */
  syncNow(): void {
    const segment = this.#usable();
    const upTo = segment.size;
    if (this.#synced >= upTo && !this.#cuttingOff) return;
    try {
      segment.file.syncNow();
    } catch (cause) {
      this.#failed = cause;
      throw cause;
    }
    this.#cuttingOff = false;
    this.#advanceSynced(segment, upTo);
  }

  /** As {@link syncNow}, in the background. Writes made in the meantime need another sync. */
  sync(): Promise<void> {
    this.#syncing ??= this.#syncOnce();
    return this.#syncing;
  }

  /**
   * Appends an unsynced mark with the synced offset and the commit index, unless a record already has them. Called
   * periodically, so that recovery can tell corruption of synced records from a torn write.
   */
  mark(commit: number): void {
    const segment = this.#segments.active;
    if (segment === undefined || this.#failed !== undefined) return;
    if (commit <= this.#commit && this.#told >= Math.min(this.#synced, this.#wanted)) return;
    this.#commit = Math.max(commit, this.#commit);
    try {
      this.#control(MARK, this.#commit, this.#index.lastTerm);
    } catch (cause) {
      if (!isShortage(cause)) throw cause;
    }
  }

  /** Durably compacts the entries up to `index`, which a durable snapshot covers. */
  cut(index: number): void {
    const term = this.#index.term(index);
    if (index <= this.baseIndex || term === undefined) return;
    this.#rebase(BASE, index, term);
  }

  /** Durably discards all entries. The log continues after the snapshot at (`index`, `term`). */
  restart(index: number, term: number): void {
    this.#rebase(RESTART, index, term);
  }

  /** Deletes one obsolete segment, which takes milliseconds. Returns whether more remain. */
  tidy(): boolean {
    return this.#segments.tidy();
  }

  /** See {@link WalSegments.preallocate}. Throws FileFailed, except for a full disk. */
  preallocate(): void {
    if (this.corruption === undefined && this.#failed === undefined) this.#segments.preallocate();
  }

  /** Truncates the preallocated space, without an fsync. Throws FileFailed. */
  trimPreallocation(): void {
    const { active } = this.#segments;
    if (active !== undefined && this.#failed === undefined) this.#segments.trimPreallocation(active);
  }

  forgetCached(): void {
    this.#cache.clear();
  }

  /** Idempotent. Does not sync. */
  close(): void {
    this.#isClosed = true;
    this.#segments.close();
    this.#watermark.close();
  }

  #usable(): Segment {
    if (this.corruption !== undefined) throw new Error(`log corrupt: ${this.corruption.path}`);
    if (this.#failed !== undefined) throw new Error("log failed before", { cause: this.#failed });
    return this.#segments.active ?? this.#newSegment();
  }

  /**
   * The previous process may not have synced the recovered records, so they are synced before anything relies on them.
   */
  #syncRecovered(): void {
    const active = this.#segments.active;
    if (active === undefined) return;
    active.file.syncNow();
    this.#synced = active.size;
    this.#wanted = active.size;
  }

  async #syncOnce(): Promise<void> {
    const segment = this.#usable();
    const upTo = segment.size;
    try {
      await segment.file.sync();
    } catch (cause) {
      this.#failed = cause;
      throw cause;
    } finally {
      this.#syncing = undefined;
    }
    if (segment === this.#segments.active && !this.#isClosed) this.#advanceSynced(segment, upTo);
  }

  /** The watermark leaves out trailing marks, whose loss is harmless. */
  #advanceSynced(segment: Segment, upTo: number): void {
    assert(segment === this.#segments.active && upTo <= segment.size, "the watermark lies within what was written");
    this.#synced = Math.max(this.#synced, upTo);
    this.#watermark.record(segment.number, Math.min(this.#synced, this.#wanted));
  }

  /** Appends a record without a payload. */
  #control(type: number, index: number, term: number): void {
    const segment = this.#usable();
    const slab = this.#scratchFor(recordSize(0));
    const chain = writeRecord(slab, 0, { type, index, term, synced: this.#synced }, NO_PAYLOAD, 0, this.#chain);
    this.#write(segment, slab.subarray(0, recordSize(0)), chain);
  }

  #write(segment: Segment, bytes: Uint8Array, chain: number, durably = false): void {
    assert(segment.size >= this.#synced, "synced records are not overwritten");
    this.#segments.beforeWrite();
    try {
      segment.file.writeAt(bytes, segment.size, durably);
    } catch (cause) {
      this.#undo(segment, cause);
      throw cause;
    }
    segment.size += bytes.length;
    segment.end = Math.max(segment.end, segment.size);
    this.#chain = chain;
    this.#told = this.#synced;
    if (durably) this.#cuttingOff = false;
  }

  /** Truncates the remains of a failed write, so that recovery does not take them for records. */
  #undo(segment: Segment, cause: unknown): void {
    this.#cuttingOff = true;
    try {
      segment.file.truncate(segment.size);
      segment.end = segment.size;
    } catch {
      this.#failed = cause;
    }
    if (!(cause instanceof FileFailed) || cause.code !== "full") this.#failed = cause;
  }

  #indexEntries(entries: readonly WalEntry[], stored: readonly Uint8Array[], segment: number, start: number): void {
    this.#wanted = this.#segments.active!.size;
    this.#index.truncateAfter(entries[0]!.index - 1);
    this.#cache.truncateAfter(entries[0]!.index - 1);
    let at = start;
    for (let i = 0; i < entries.length; i++) {
      const { term, kind } = entries[i]!;
      const length = stored[i]!.length;
      this.#index.add(term, kind, segment, at + recordSize(0), length);
      at += recordSize(length);
      this.#cache.add(entries[i]!);
    }
    assert(at === this.#wanted, "the indexed records end where the write has ended");
    assert(this.lastIndex === entries[0]!.index + entries.length - 1, "the log ends with the appended entries");
  }

  #segmentFor(size: number): Segment {
    const active = this.#usable();
    if (active.size === SEGMENT_HEADER || active.size + size <= (this.options.segmentBytes ?? SEGMENT_BYTES)) {
      return active;
    }
    // Marks are synced too, because the next segment's header continues the checksum chain from the very end of this
    // one.
    this.#cuttingOff ||= this.#segments.trimPreallocation(active);
    this.#wanted = active.size;
    this.syncNow();
    return this.#newSegment();
  }

  #newSegment(): Segment {
    assert(!this.unsynced, "a segment is durable before the next one begins");
    const hasWatermark = this.#watermark.ensure();
    const segment = this.#segments.begin({ identity: this.#identity, chain: this.#chain, hasWatermark });
    this.#synced = SEGMENT_HEADER;
    this.#wanted = SEGMENT_HEADER;
    this.#told = SEGMENT_HEADER;
    return segment;
  }

  #rebase(type: number, index: number, term: number): void {
    this.#usable();
    try {
      // The active segment is never deleted, and one large append can make it any size.
      if (type === RESTART || index === this.lastIndex) this.#segmentFor(0);
    } catch (cause) {
      // The older segments can be freed without a new one.
      if (!isShortage(cause) || this.#failed !== undefined) throw cause;
    }
    this.#control(type, index, term);
    this.#wanted = this.#segments.active!.size;
    this.syncNow();
    this.#cache.dropThrough(index);
    if (type === RESTART) this.#cache.truncateAfter(0);
    if (type === RESTART) this.#index.restart(index, term);
    else this.#index.rebase(index, term);
    const active = this.#segments.active!.number;
    this.#segments.keepFrom(this.#index.has(index + 1) ? this.#index.segment(index + 1) : active);
  }

  #scratchFor(size: number): Uint8Array {
    if (size > 4 * 1024 * 1024) return new Uint8Array(size);
    if (size > this.#slab.length) this.#slab = new Uint8Array(Math.max(size, this.#slab.length * 2));
    else if (this.#slab.length > MAX_IDLE_BUFFER_BYTES && size <= BUFFER_BYTES) {
      this.#slab = new Uint8Array(BUFFER_BYTES);
    }
    return this.#slab;
  }

  /** Adds the entries from `from` that one read yields to `into`. Returns the size of their records. */
  #load(from: number, to: number, maxBytes: number, into: WalEntry[]): number {
    const { file } = this.#segments.of(this.#index.segment(from));
    const cached = this.#cache.first;
    const stored = readRun(file, this.#index, from, cached > from ? Math.min(cached, to) : to, maxBytes);
    assert(stored.length > 0 && from + stored.length <= to, "a read returns entries of the requested range");
    const { seal } = this.options;
    let bytes = 0;
    for (let i = 0; i < stored.length; i++) {
      const index = from + i;
      const payload = seal === undefined ? stored[i]! : seal.open(stored[i]!);
      into.push({ index, term: this.#index.term(index)!, kind: this.#index.kind(index), payload });
      bytes += recordSize(stored[i]!.length);
    }
    return bytes;
  }
}
