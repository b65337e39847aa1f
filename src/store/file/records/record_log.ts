/**
 * A channel's append-only file of typed records. Invariant: a record stays in memory until a flush has made it durable,
 * so the file never has a record without all earlier ones. After a failure the file is cut back to the last flush, and
 * the next flush writes everything again.
 */
import type { Awaitable, Offset } from "../../../protocol/units.ts";
import { type FileContext, join } from "../context.ts";
import { type FileHandle, type Flushable, FlushQueue, type WriteSteps } from "../disk/mod.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { RecordBuffer } from "./record_buffer.ts";
import { assert } from "../../../protocol/assert.ts";

export abstract class RecordLog implements Flushable {
  readonly handle: FileHandle;
  protected readonly context: FileContext;
  protected readonly flushes: FlushQueue;
  /** The records after `#flushedEnd`. Those up to `#end` are in the file too. */
  protected readonly buffer: RecordBuffer;
  /** End of the records in the file, and how much of that is flushed. */
  #end: Offset = VERSION_SIZE;
  #flushedEnd: Offset = VERSION_SIZE;
  #dirty = false;
  /** The file is new under its name, and a flush must fsync its directory. */
  #isRenamed = false;
  readonly #directory: string;

  constructor(directory: string, name: string, context: FileContext) {
    this.context = context;
    this.#directory = directory;
    this.handle = context.openFiles.handle(join(directory, name));
    this.buffer = new RecordBuffer(context.checksum);
    this.flushes = new FlushQueue(context.writer, this, "subscriptions");
  }

  /** Drops the buffered records. Those in the file end at `end`. */
  protected setEnd(end: Offset): void {
    assert(end >= VERSION_SIZE, "recovered records end after the file's version");
    this.buffer.clear();
    this.#end = this.#flushedEnd = end;
  }

  /** A file with all records up to `end` has replaced the old one. Throws FileFailed; the next flush then completes it. */
  protected replaced(end: Offset): void {
    this.setEnd(end);
    this.renamed();
    this.context.directories.keep(this.#directory);
    this.#isRenamed = false;
    this.#setDirty(false);
  }

  protected renamed(): void {
    this.#isRenamed = true;
    this.#setDirty(true);
  }

  /** To be called after each record. */
  protected added(): void {
    if (!this.#dirty) this.#setDirty(true);
  }

  /** The buffered records that the file lacks. */
  get #unwritten(): Uint8Array {
    return this.buffer.bytes.subarray(this.#end - this.#flushedEnd);
  }

  /** Writes the buffered records. No flush may be in flight. */
  drain(): void {
    const bytes = this.#unwritten;
    if (bytes.length === 0) return;
    this.handle.unsynced = true;
    this.handle.file.writeAt(bytes, this.#end);
    this.#end += bytes.length;
  }

  flush(): Awaitable<void> {
    return this.flushes.flush();
  }

  /** The same as {@link flush}: record logs do not defer flushes. */
  flushNow(): Awaitable<void> {
    return this.flush();
  }

  get dirty(): boolean {
    return this.#dirty;
  }

  get makesFiles(): boolean {
    return false;
  }

  *writeSteps(): WriteSteps {
    this.drain();
    yield [this.handle];
    yield* this.directorySteps();
  }

  protected *directorySteps(): WriteSteps {
    if (!this.#isRenamed) return;
    yield [this.context.directories.changed(this.#directory)];
    this.#isRenamed = false;
  }

  flushLogged(isOnlyFlush: boolean): Awaitable<void> | false {
    const { handle, context: { wal } } = this;
    const bytes = this.#unwritten;
    const at = this.#end;
    // A replay recognizes a file by the record before the logged ones.
    if (at === VERSION_SIZE || this.#isRenamed || !handle.isDurable) return false;
    if (wal?.accepts(bytes.length) !== true) return false;
    this.drain();
    wal.add({ handle, bytes, at });
    handle.unsynced = false;
    return wal.commit(isOnlyFlush);
  }

  flushed(): void {
    assert(this.#end - this.#flushedEnd <= this.buffer.length, "a flush has written only buffered records");
    this.buffer.dropFirst(this.#end - this.#flushedEnd);
    this.#flushedEnd = this.#end;
    this.#setDirty(this.buffer.length > 0);
  }

  reclaimSpace(): boolean {
    return false;
  }

  #setDirty(dirty: boolean): void {
    if (dirty !== this.#dirty) this.context.writer.dirty.subscriptions += dirty ? 1 : -1;
    this.#dirty = dirty;
    if (dirty) this.context.used.add(this.#directory);
  }

  rollBack(): boolean {
    this.#end = this.#flushedEnd;
    return false;
  }

  /** Truncates the remains of a failed write. Throws FileFailed. */
  cut(): void {
    const { file } = this.handle;
    if (file.size() > this.#end) file.truncate(this.#end);
  }

  /** Where the records in the file end. */
  get end(): Offset {
    return this.#end;
  }

  get unsynced(): boolean {
    return this.#dirty || this.handle.unsynced;
  }

  /** Yields the file if it needs an fsync. */
  *syncSteps(): WriteSteps {
    if (this.handle.unsynced) yield [this.handle];
  }

  whenIdle(): Promise<void> {
    return this.flushes.whenIdle();
  }

  /** Closes the file and drops the buffered records. */
  release(): void {
    this.buffer.clear();
    this.#setDirty(false);
    this.handle.close();
  }
}
