/**
 * A channel's append-only file of typed records. Records are buffered until a flush, and a full disk rolls the log back
 * to the last flush.
 */
import type { Awaitable, Offset } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import { type FileHandle, type Flushable, FlushQueue, type WriteSteps } from "../disk/mod.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { RecordBuffer } from "./record_buffer.ts";

export abstract class RecordLog implements Flushable {
  readonly handle: FileHandle;
  protected readonly context: FileContext;
  protected readonly flushes: FlushQueue;
  #buffer: RecordBuffer;
  /** The buffer of the flush in flight. */
  #writing: RecordBuffer;
  /** End of the records in the file, and how much of that is flushed. */
  #end: Offset = VERSION_SIZE;
  #flushedEnd: Offset = VERSION_SIZE;
  #dirty = false;

  constructor(path: string, context: FileContext) {
    this.context = context;
    this.handle = context.openFiles.handle(path);
    this.#buffer = new RecordBuffer(context.checksum);
    this.#writing = new RecordBuffer(context.checksum);
    this.flushes = new FlushQueue(context.writer, this, "subscriptions");
  }

  /** Records that have not been written yet. */
  protected get buffer(): RecordBuffer {
    return this.#buffer;
  }

  /** Resets the log to a clean state whose valid records end at `end`. */
  protected setEnd(end: Offset): void {
    this.#end = this.#flushedEnd = end;
    this.#setDirty(false);
  }

  /** To be called after each record. */
  protected added(): void {
    if (!this.#dirty) this.#setDirty(true);
    // A full buffer is written without waiting for a flush, to bound memory.
    if (this.#buffer.length > this.context.options.bufferSize && !this.flushes.running && !this.makesFiles) {
      this.flushes.writeNow(() => this.write(this.#buffer));
    }
  }

  protected write(buffer: RecordBuffer): void {
    if (buffer.length === 0) return;
    this.handle.unsynced = true;
    this.handle.file.writeAt(buffer.bytes, this.#end);
    this.#end += buffer.length;
    buffer.clear();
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
    if (this.#writing.length === 0) [this.#writing, this.#buffer] = [this.#buffer, this.#writing];
    this.write(this.#writing);
    yield [this.handle];
  }

  flushLogged(isOnlyFlush: boolean): Awaitable<void> | false {
    const { handle, context: { wal } } = this;
    const { bytes } = this.#buffer;
    const at = this.#end;
    // A replay recognizes a file by the record before the logged ones.
    if (at === VERSION_SIZE || this.#writing.length > 0 || !handle.isDurable) return false;
    if (wal?.accepts(bytes.length) !== true) return false;
    this.write(this.#buffer);
    wal.add({ handle, bytes, at });
    handle.unsynced = false;
    return wal.commit(isOnlyFlush);
  }

  flushed(): void {
    this.#flushedEnd = this.#end;
    this.#setDirty(this.#buffer.length > 0);
  }

  reclaimSpace(): boolean {
    return false;
  }

  #setDirty(dirty: boolean): void {
    if (dirty !== this.#dirty) this.context.writer.dirty.subscriptions += dirty ? 1 : -1;
    this.#dirty = dirty;
  }

  rollBack(): boolean {
    const after = this.flushes.running && this.#buffer.length > 0;
    this.#buffer.clear();
    this.#writing.clear();
    this.#setDirty(false);
    this.#end = this.#flushedEnd;
    return after;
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

  /** Writes the buffered records. No flush may be in flight. */
  drain(): void {
    this.write(this.#buffer);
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
    this.#buffer.clear();
    this.#setDirty(false);
    this.handle.close();
  }
}
