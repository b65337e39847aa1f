/** One slice of a channel's messages: a data file and its index. */
import { FileFailed, type OpenFile } from "../../../ports/files.ts";
import type { Nanos, Offset, Sequence } from "../../../protocol/units.ts";
import { MessageBlock, WORDS } from "../../memory/mod.ts";
import { type FileContext, join } from "../context.ts";
import { type Checksum, ENTRY_SIZE, entryBytes, entrySequence, HEADER_SIZE, VERSION_SIZE } from "../format/mod.ts";
import type { FileHandle, Syncable, WriteSteps } from "../disk/mod.ts";
import type { Append } from "../wal/mod.ts";
import { assert } from "../../../protocol/assert.ts";

/** Accounting: bytes that a message takes beyond its payload. */
export const OVERHEAD = HEADER_SIZE + ENTRY_SIZE;

/** What a slice holds up to some point. */
export interface Extent {
  readonly last: Sequence;
  readonly records: number;
  readonly bytes: number;
  /** End of the last record in the data file. */
  readonly end: Offset;
  readonly latest: Nanos;
  readonly lastTime: Nanos;
  readonly ordered: boolean;
}

/** Preallocation doubles a file, by at least MIN_AHEAD. The most is MAX_AHEAD for an index, FILLING for a data file. */
const MIN_AHEAD = 4096, MAX_AHEAD = 64 * 1024;
/** Larger writes do not benefit from preallocating the data file. */
const SMALL_WRITE = 32 * 1024;
const FILLING = new Uint8Array(256 * 1024).fill(0xff);

const EMPTY_EXTENT: Extent = {
  last: 0,
  records: 0,
  bytes: 0,
  end: VERSION_SIZE,
  latest: 0n,
  lastTime: 0n,
  ordered: true,
};

/** A block of one slice's messages that is waiting to be written or was read from the files. */
export class SliceBlock extends MessageBlock {
  /** Bytes of `data` and entries that are in the files. */
  writtenData = 0;
  writtenEntries = 0;

  /** @param record the number of the first message's record within the slice, from 0 */
  constructor(
    readonly slice: Slice,
    readonly record: number,
    first: Sequence,
    base: Offset,
    data?: Uint8Array,
    entries?: Uint32Array,
  ) {
    super(first, base, data, entries);
  }
}

export class Slice implements Extent {
  readonly data: FileHandle;
  readonly index: FileHandle;
  /** Whether its files exist. */
  created = false;
  /** The data file has its final name, although the index may not have its own yet. */
  #hasData = false;
  /** Sequence and time of the first record, evicted or not; 0 when there is none. */
  first: Sequence = 0;
  firstTime: Nanos = 0n;
  last: Sequence = 0;
  /** All records and their accounting size, evicted ones included. */
  records = 0;
  bytes = 0;
  end: Offset = VERSION_SIZE;
  /** The greatest time of a record, and the last record's. */
  latest: Nanos = 0n;
  lastTime: Nanos = 0n;
  /** Whether no record is older than one before it. */
  ordered = true;
  /** Records that are not evicted, and their accounting size. */
  liveCount = 0;
  liveBytes = 0;
  /** The extent as of the last completed flush. */
  flushed: Extent = EMPTY_EXTENT;
  /** The length of the data file. Bytes beyond {@link end} are dead, and are truncated before the first append. */
  physicalEnd: Offset = VERSION_SIZE;

  /** In a slice with gaps: the sequences of some flushed records, by their numbers. */
  readonly probes = new Map<number, Sequence>();
  /** Its index was rebuilt from a data file in which corrupt records could not be attributed to sequences. */
  hasUnknownLoss = false;

  /** The preallocated lengths of the index file and of the data file. */
  #allocated: Offset = 0;
  #dataAhead: Offset = 0;
  #isUncut = false;
  readonly #context: FileContext;

  constructor(readonly number: number, readonly directory: string, context: FileContext) {
    this.#context = context;
    this.data = context.openFiles.handle(join(directory, `msgs.${number}.dat`));
    this.index = context.openFiles.handle(join(directory, `msgs.${number}.idx`));
  }

  /** Whether every sequence between first and last has a record: then entry `i` is that of `first + i`. */
  get contiguous(): boolean {
    return this.last - this.first + 1 === this.records;
  }

  /** Whether its files are closed when they are not in use: not while it is being written to. */
  set closeWhenIdle(value: boolean) {
    this.data.closeWhenIdle = this.index.closeWhenIdle = value;
  }

  get dirty(): boolean {
    return this.records !== this.flushed.records;
  }

  /** Whether any written data has not been fsynced. */
  get unsynced(): boolean {
    return this.data.unsynced || this.index.unsynced;
  }

  *syncSteps(): WriteSteps {
    if (this.data.unsynced) yield [this.data];
    if (this.index.unsynced) yield [this.index];
  }

  get extent(): Extent {
    const { last, records, bytes, end, latest, lastTime, ordered } = this;
    return { last, records, bytes, end, latest, lastTime, ordered };
  }

  /** Accounts for a record appended at {@link end}. `size` is its payload size. */
  extend(sequence: Sequence, time: Nanos, size: number): void {
    assert(this.records === 0 || sequence > this.last, "records are written in the order of their sequences");
    if (this.records === 0) {
      this.first = sequence;
      this.firstTime = this.latest = time;
    } else if (time < this.lastTime) this.ordered = false;
    if (time > this.latest) this.latest = time;
    this.last = sequence;
    this.lastTime = time;
    this.records++;
    this.liveCount++;
    this.bytes += size + OVERHEAD;
    this.liveBytes += size + OVERHEAD;
    this.end += HEADER_SIZE + size;
  }

  /** Marks the current contents as flushed. An index file of `indexSize` may end in preallocated zeros. */
  recovered(indexSize: Offset = 0): void {
    this.#allocated = indexSize;
    this.created = true;
    this.flushed = this.extent;
    this.liveCount = this.records;
    this.liveBytes = this.bytes;
  }

  /** Accounts for the eviction of one record. */
  evict(size: number): void {
    this.liveCount--;
    this.liveBytes -= size + OVERHEAD;
  }

  /** Creates both files under temporary names, unless they exist. Throws FileFailed. */
  begin(): void {
    if (this.created) return;
    this.index.begin();
    this.data.begin();
  }

  /**
   * Renames both files to their final names, replacing any leftovers. Returns the directory to fsync. Throws
   * FileFailed, and may then be retried.
   */
  finish(): Syncable {
    // The data file goes first, because recovery reports an index without one as data loss.
    this.data.finish();
    this.#hasData = true;
    this.index.finish();
    this.created = true;
    return this.#context.directories.changed(this.directory);
  }

  /** Writes the unwritten part of `block`, up to offset `end` of the data file, and adds it to `toLog`. */
  writeData(block: SliceBlock, end: Offset, toLog?: Append[]): void {
    const until = Math.min(block.end, end - block.base);
    if (until <= block.writtenData) return;
    assert(block.base + until <= this.end, "written records lie within their slice");
    this.begin();
    const at = block.base + block.writtenData;
    if (this.physicalEnd > at && this.physicalEnd !== this.#dataAhead) {
      this.data.file.truncate(at);
      this.physicalEnd = at;
      // The truncated bytes must not reappear in place of the new ones after a power loss.
      if (this.#context.options.sync) this.data.syncNow();
    }
    this.data.unsynced = true;
    const { file } = this.data;
    const bytes = block.data.subarray(block.writtenData, until);
    // A write that fails may have written a part, which a rollback must truncate.
    this.physicalEnd = Math.max(this.physicalEnd, block.base + until);
    file.writeAt(bytes, at);
    toLog?.push({ handle: this.data, bytes, at });
    const { options: { sync }, wal } = this.#context;
    if (sync && wal === undefined && bytes.length <= SMALL_WRITE) this.#growData(block.base + until);
    block.writtenData = until;
  }

  /**
   * Preallocates the data file beyond `end` for small batches: fsync is cheaper if the file size does not change. The
   * padding reads as a torn record.
   */
  #growData(end: Offset): void {
    if (end < this.#dataAhead || this.#context.isLowOnSpace) return;
    const ahead = Math.min(Math.max(end, MIN_AHEAD), FILLING.length, this.#context.budget.preallocation);
    if (fill(this.data.file, FILLING.subarray(0, ahead), end)) this.physicalEnd = this.#dataAhead = end + ahead;
  }

  get checksum(): Checksum {
    return this.#context.checksum;
  }

  /** Overwrites a corrupt entry. If the write fails, the next reader rebuilds the entry again. */
  replaceEntry(record: number, entry: Uint32Array): void {
    const sequence = entrySequence(entry, 0);
    const at = VERSION_SIZE + record * ENTRY_SIZE;
    const { log } = this.#context.ports;
    log.warn(`File "${this.index.path}" was corrupt at offset ${at}: its entry of message ${sequence} is rebuilt`);
    try {
      this.index.unsynced = true;
      this.index.file.writeAt(entryBytes(entry, 0, 1), at);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
    }
  }

  /** Overwrites a corrupt record. Throws FileFailed. */
  replaceRecord(sequence: Sequence, at: Offset, record: Uint8Array): void {
    const { path, file } = this.data;
    this.#context.ports.log.warn(`File "${path}" was corrupt at offset ${at}: message ${sequence} is stored again`);
    this.data.unsynced = true;
    file.writeAt(record, at);
  }

  /** Writes the entries of `block` up to sequence `last` that are not in the index file yet, and adds them to `toLog`. */
  writeEntries(block: SliceBlock, last: Sequence, toLog?: Append[]): void {
    const until = Math.min(block.count, last - block.first + 1);
    if (until <= block.writtenEntries) return;
    const newest = (until - 1) * WORDS;
    const recordsEnd = block.payloadStart(newest, HEADER_SIZE) + block.payloadSize(newest);
    assert(recordsEnd <= block.writtenData, "an index entry is written after its record");
    assert(block.record + until <= this.records, "written index entries lie within their slice");
    const at = VERSION_SIZE + (block.record + block.writtenEntries) * ENTRY_SIZE;
    this.index.unsynced = true;
    const bytes = entryBytes(block.entries, block.writtenEntries * WORDS, until - block.writtenEntries);
    if (this.#context.options.sync && toLog === undefined) this.#allocate(at, at + bytes.length);
    this.index.file.writeAt(bytes, at);
    toLog?.push({ handle: this.index, bytes, at });
    block.writtenEntries = until;
  }

  /**
   * Preallocates the index file with zeros from `at` to beyond `end`: fsync is cheaper if the file size does not
   * change. Recovery accepts the zeros, also in the Go server.
   */
  #allocate(at: Offset, end: Offset): void {
    if (end <= this.#allocated || this.#context.isLowOnSpace) return;
    const ahead = Math.min(Math.max(end, MIN_AHEAD), MAX_AHEAD, this.#context.budget.preallocation) / ENTRY_SIZE | 0;
    // The bytes before `at` are entries. In a recovered slice they lie beyond `#allocated`.
    const from = Math.max(this.#allocated, at);
    const until = end + ahead * ENTRY_SIZE;
    if (fill(this.index.file, new Uint8Array(until - from), from)) this.#allocated = until;
  }

  /** Truncates the preallocated space after the last append. Throws FileFailed. */
  trim(): void {
    if (!this.created || this.dirty) return;
    const end = VERSION_SIZE + this.records * ENTRY_SIZE;
    if (this.#allocated > end) this.index.file.truncate(end);
    if (this.#dataAhead > this.end) this.data.file.truncate(this.physicalEnd = this.end);
    this.#allocated = this.#dataAhead = 0;
  }

  /** Rolls back to the last flush. {@link cut} must be called before the next write. */
  rollBack(): void {
    const { last, records, bytes, end, latest, lastTime, ordered } = this.flushed;
    Object.assign(this, { last, records, bytes, end, latest, lastTime, ordered });
    if (records === 0) this.first = 0;
    this.probes.clear();
    this.#isUncut = this.created;
  }

  /** Truncates rolled-back data from the files. Throws FileFailed. */
  cut(): void {
    if (!this.#isUncut) return;
    const { records, end } = this;
    if (this.physicalEnd > end) this.data.file.truncate(end);
    this.physicalEnd = end;
    const entriesEnd = VERSION_SIZE + records * ENTRY_SIZE;
    if (this.index.file.size() > entriesEnd) this.index.file.truncate(entriesEnd);
    if (this.#context.options.sync) {
      this.data.syncNow();
      this.index.syncNow();
    }
    this.#allocated = this.#dataAhead = 0;
    this.#isUncut = false;
  }

  /**
   * Closes the files and removes them, or hands them to the archive script. Throws FileFailed; may be called again
   * then.
   */
  remove(channel: string): void {
    this.data.discard();
    this.index.discard();
    if (!this.created && !this.#hasData) return;
    if (this.#context.options.sliceArchiveScript === "" || !this.#archive(channel)) {
      // The index goes first, because recovery reports an orphaned index as data loss.
      this.#context.ports.files.remove(this.index.path);
      this.#context.ports.files.remove(this.data.path);
    }
    this.created = this.#hasData = false;
  }

  /** `false` if the files could not be renamed. */
  #archive(channel: string): boolean {
    const { ports: { files, commands, log }, options: { sliceArchiveScript: script }, scripts } = this.#context;
    if (commands === undefined) return false;
    const data = `${this.data.path}.bak`;
    const index = `${this.index.path}.bak`;
    try {
      files.rename(this.index.path, index);
      files.rename(this.data.path, data);
    } catch {
      return false;
    }
    const running = commands.run(script, [channel, data, index]).then(({ output, error }) => {
      if (error !== undefined) {
        log.error(`Error invoking archive script ${JSON.stringify(script)}: ${error} (output=${output})`);
      } else log.notice(`Output of archive script for ${channel} (${data} and ${index}): ${output}`);
    });
    scripts.add(running);
    running.finally(() => scripts.delete(running));
    return true;
  }

  close(): void {
    this.data.close();
    this.index.close();
  }
}

/** Writes padding. Returns `false` on a full disk, since preallocation is optional. Throws FileFailed otherwise. */
function fill(file: OpenFile, bytes: Uint8Array, at: Offset): boolean {
  try {
    file.writeAt(bytes, at);
    return true;
  } catch (error) {
    if (!(error instanceof FileFailed && error.code === "full")) throw error;
    file.truncate(at);
    return false;
  }
}

/** Returns the number of unflushed bytes in the newest slices. */
export function unflushedBytes(slices: readonly Slice[]): Offset {
  let bytes = 0;
  for (let i = slices.length - 1; i >= 0 && slices[i]!.dirty; i--) {
    bytes += slices[i]!.end - slices[i]!.flushed.end;
  }
  return bytes;
}
