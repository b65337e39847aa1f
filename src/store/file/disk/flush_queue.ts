/** Serializes the flushes of one log, batching requests into the next flush, and handles write failures. */
import { OutcomeUnknown, StoreFailed } from "../../../ports/store.ts";
import { type Awaitable, isLater } from "../../../protocol/units.ts";
import { FileLost } from "./disk_failure.ts";
import type { DiskWriter, FlushKind, WriteSteps } from "./disk_writer.ts";

/** A log that can be flushed. */
export interface Flushable {
  /** Whether there is anything to flush. */
  readonly dirty: boolean;
  /** Whether the flush must create files. That takes too many fsyncs to block on. */
  readonly makesFiles: boolean;
  /**
   * Starts a flush of the current contents. May be called again for the same flush after {@link reclaimSpace}. `beside`:
   * the fsyncs are asynchronous.
   */
  writeSteps(beside: boolean): WriteSteps;
  /**
   * Flushes through the write-ahead log in place of {@link writeSteps}, or returns `false` without writing. Once the writes
   * have succeeded, a failure is fatal for the store. `isOnlyFlush`: no other log is dirty.
   */
  flushLogged(isOnlyFlush: boolean): Awaitable<void> | false;
  /** Called after the steps have completed. */
  flushed(): void;
  /**
   * Rolls the in-memory state back to the last flush. Returns whether that discards data appended after the current
   * flush started.
   */
  rollBack(failure: StoreFailed): boolean;
  /** Truncates rolled-back data from the files. Throws FileFailed, and is then retried before any other write. */
  cut(): void;
  /** Frees space on a full disk. Returns `false` if there is nothing to free. */
  reclaimSpace(): boolean;
}

export class FlushQueue {
  readonly #writer: DiskWriter;
  readonly #log: Flushable;
  readonly #what: FlushKind;
  readonly #beside: boolean;
  /** The flush in flight, and the one queued after it. */
  #running: Promise<void> | undefined;
  #queued: Promise<void> | undefined;
  /** The cause of a rollback that has not been reported to a caller yet. */
  #lost: StoreFailed | undefined;
  /** The log's file cannot be trusted any more. */
  #end: FileLost | undefined;
  /** Rolled-back data may still be in the files. */
  #isUncut = false;

  /** `beside`: always fsync asynchronously. */
  constructor(writer: DiskWriter, log: Flushable, what: FlushKind, beside = false) {
    this.#beside = beside;
    this.#writer = writer;
    this.#what = what;
    this.#log = log;
  }

  get running(): boolean {
    return this.#running !== undefined;
  }

  /** Throws if the disk has failed or earlier appends were rolled back. Must be called before every append. */
  check(): void {
    const isAsUsual = this.#writer.failure === undefined && this.#lost === undefined && !this.#isUncut;
    if (!isAsUsual || this.#end !== undefined) this.#checkAll();
  }

  #checkAll(): void {
    this.#writer.check();
    if (this.#end !== undefined) throw this.#end;
    const lost = this.#lost;
    this.#lost = undefined;
    if (lost !== undefined) throw lost;
    this.#cut();
  }

  /** Throws StoreFailed. */
  #cut(): void {
    try {
      this.#log.cut();
    } catch (error) {
      throw this.#writer.writeFailed(error);
    }
    this.#isUncut = false;
  }

  /** Throws or rejects with StoreFailed. */
  flush(): Awaitable<void> {
    if (this.#running !== undefined) return this.#queued ??= this.#flushNext(this.#running);
    this.check();
    if (!this.#log.dirty) return;
    const write = this.#write;
    let result: Awaitable<void>;
    try {
      result = this.#retryIfFull(write);
    } catch (error) {
      throw this.#failed(error);
    }
    if (!isLater(result)) return this.#log.flushed();
    return this.#running = this.#finish(result.catch((error) => this.#retryIfFull(write, error)));
  }

  readonly #write = (): Awaitable<void> => {
    if (this.#log.makesFiles) return this.#writer.make(this.#log.writeSteps(true));
    return this.#writer.hasLog ? this.#writer.runLogged(this.#writeLogged, this.#what) : this.#writeSynced();
  };

  readonly #writeLogged = (isOnlyFlush: boolean): Awaitable<void> => {
    this.#writer.check();
    const committed = this.#log.flushLogged(isOnlyFlush);
    return committed === false ? this.#writeSynced() : committed;
  };

  #writeSynced(): Awaitable<void> {
    return this.#writer.run((beside) => this.#log.writeSteps(beside), this.#what, this.#beside);
  }

  async #finish(writing: Promise<void>): Promise<void> {
    try {
      await writing;
      this.#log.flushed();
    } catch (error) {
      throw this.#failed(error);
    } finally {
      this.#running = undefined;
    }
  }

  async #flushNext(before: Promise<void>): Promise<void> {
    await before.catch(() => {});
    this.#queued = undefined;
    await this.flush();
  }

  /** Writes without fsync. Must not be called while a flush is in flight. Throws StoreFailed. */
  writeNow(write: () => void): void {
    try {
      this.#retryIfFull(write);
    } catch (error) {
      throw this.#failed(error);
    }
  }

  /** Retries after a full disk if the log can free space. `failure` is the error of a first attempt already made. */
  #retryIfFull<T>(write: () => T, failure?: unknown): T {
    try {
      if (failure !== undefined) throw failure;
      return write();
    } catch (error) {
      const known = this.#writer.writeFailed(error);
      const isFull = known instanceof StoreFailed && known.code === "full" && !(known instanceof FileLost);
      if (!isFull || !this.#log.reclaimSpace()) throw known;
      return write();
    }
  }

  /** Handles a failed write. On a full disk the log rolls back to the last flush. */
  #failed(failure: unknown): unknown {
    const error = this.#writer.writeFailed(failure);
    if (!(error instanceof StoreFailed) || error.code !== "full") return error;
    if (this.#log.rollBack(error)) this.#lost = error;
    this.#isUncut = true;
    if (error instanceof FileLost) this.#end = error;
    try {
      this.#cut();
    } catch (cause) {
      return this.#writer.failure !== undefined ? cause : new OutcomeUnknown(error);
    }
    return error;
  }

  /** Waits until no flush is in flight. */
  async whenIdle(): Promise<void> {
    while (this.#running !== undefined) await this.#running.catch(() => {});
  }
}
