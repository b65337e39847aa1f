/**
 * A redo log of appends to store files. A flush writes to the store files as always, copies the same bytes here, and waits for one
 * fdatasync of the log in place of those of the files. The files are therefore complete after a kill; only a power loss needs
 * a replay.
 *
 * Invariants:
 * 1. Every flushed byte of a store file is fsynced there, or is in an fsynced frame of a valid segment.
 * 2. An append is logged only if all earlier bytes of its file satisfy 1 (the caller's duty).
 * 3. Logged bytes do not change in their file, and its name passes to no other file, while their entries are in force.
 *    {@link WriteAheadLog.revoke} comes first; `guarded_files.ts` enforces that. A replay can thus be repeated at any time.
 * 4. A segment is invalidated or removed only after all its files are fsynced (a checkpoint), and the older one first.
 *
 * Commits go to one segment while the other is checkpointed. No commit waits for a checkpoint: when the log is full or cannot
 * be written, {@link WriteAheadLog.accepts} returns `false` and callers fsync their own files.
 */
import { FileFailed, type Files } from "../../../ports/files.ts";
import type { Log } from "../../../ports/log.ts";
import type { Random } from "../../../ports/random.ts";
import type { Awaitable, Millis, Offset } from "../../../protocol/units.ts";
import type { DiskWriter, FileHandle } from "../disk/mod.ts";
import { anchorAt, FrameBuffer } from "./frame.ts";
import { SyncFailed, syncPathNow, syncPaths } from "./path_sync.ts";
import { Segment, SEGMENT_NAMES } from "./segment.ts";
import { assert } from "../../../protocol/assert.ts";

/** A larger flush of one file is not logged: writing it twice costs more than its own fsync. */
const MAX_APPEND = 128 * 1024;
/** A checkpoint starts when this share of a segment is used. The rest takes commits until the other segment is free. */
const CHECKPOINT_SHARE = 0.75;
/** The longest interval between checkpoints. It is below the kernel's write-back delay, so that they see its errors. */
const CHECKPOINT_INTERVAL: Millis = 10_000;
/** How long the log stays off after it could not be written. */
const RETRY_DELAY: Millis = 60_000;

const encoder = new TextEncoder();

/** Bytes that have been written to the end of a store file. */
export interface Append {
  /** Opening another file may have closed this one since the write. */
  readonly handle: FileHandle;
  readonly bytes: Uint8Array;
  readonly at: Offset;
}

export interface WriteAheadLogDependencies {
  /** Not guarded. */
  readonly files: Files;
  readonly random: Random;
  readonly log: Log;
  readonly writer: DiskWriter;
  /** The store's directory, ending in a slash. It must not hold an earlier run's log at the first commit. */
  readonly root: string;
  readonly segmentSize: number;
}

export class WriteAheadLog {
  readonly #dependencies: WriteAheadLogDependencies;
  readonly #frame = new FrameBuffer();
  #active: Segment;
  /** Free, or holding the previous generation until its checkpoint ends. */
  #other: Segment;
  #generations = 0;
  /** The asynchronous commit in flight, and the one that collects entries meanwhile. */
  #inFlight: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #checkpoint: Promise<void> | undefined;
  #isCheckpointDue = false;
  #hasLoggedFailure = false;
  /** The time of the last {@link maintain}. */
  #now: Millis = 0;
  #checkpointedAt: Millis | undefined;
  /** Set while the log is off. */
  #resumesAt: Millis | undefined;

  constructor(dependencies: WriteAheadLogDependencies) {
    this.#dependencies = dependencies;
    [this.#active, this.#other] = this.#newSegments();
  }

  #newSegments(): [Segment, Segment] {
    const { files, root } = this.#dependencies;
    const [first, second] = SEGMENT_NAMES.map((name) => new Segment(files, root, root + name));
    this.#begin(first!);
    return [first!, second!];
  }

  #begin(segment: Segment): void {
    segment.generation = { number: ++this.#generations, salt: this.#dependencies.random.below(0x1_0000_0000) };
  }

  /** Whether appends of this size to one file may be logged now. Throws StoreFailed `io`. */
  accepts(size: number): boolean {
    return size <= MAX_APPEND && this.#resumesAt === undefined &&
      this.#active.end + this.#frame.size + size <= this.#dependencies.segmentSize && this.#openActive();
  }

  /** Without a free file descriptor a commit could neither create its segment nor fsync the logged files instead. */
  #openActive(): boolean {
    try {
      this.#active.open();
      return true;
    } catch (error) {
      if (!(error instanceof FileFailed && error.code === "too-many-open")) this.#suspend(this.#active, error);
      return false;
    }
  }

  /** Adds an append to the next commit. Throws FileFailed. */
  add({ handle, bytes, at }: Append): void {
    let logged = this.#active.logged.get(handle.path);
    if (logged === undefined) {
      logged = { name: this.#nameOf(handle.path), anchor: anchorAt(handle.file, at), end: at };
      this.#active.logged.set(handle.path, logged);
    }
    assert(at >= logged.end, "logged bytes are not overwritten");
    logged.end = at + bytes.length;
    this.#frame.append(logged.name, at, bytes, logged.anchor);
  }

  #nameOf(path: string): Uint8Array {
    return encoder.encode(path.slice(this.#dependencies.root.length));
  }

  /** The end of a file's logged bytes; 0 if it has none. */
  loggedEnd(path: string): Offset {
    return (this.#active.logged.get(path) ?? this.#other.logged.get(path))?.end ?? 0;
  }

  /**
   * Makes all added appends durable. Unless the caller is `isOnlyFlush`, the commit waits for the end of the current task, so that
   * the flushes of other channels join it. Throws or rejects with StoreFailed `io`.
   */
  commit(isOnlyFlush: boolean): Awaitable<void> {
    if (isOnlyFlush && this.#inFlight === undefined && this.#next === undefined) return this.#commit();
    return this.#next ??= this.#commitNext();
  }

  async #commitNext(): Promise<void> {
    await this.#inFlight?.catch(() => {});
    this.#next = undefined;
    await this.#commit();
  }

  #commit(): Awaitable<void> {
    const { writer } = this.#dependencies;
    writer.check();
    // A revoke has committed the entries, or their files were fsynced.
    if (this.#frame.size === 0) return;
    if (!writer.mayBlock()) return this.#inFlight = this.#commitInBackground().finally(() => this.#committed());
    this.#commitNow();
    this.#checkpointIfDue();
  }

  #committed(): void {
    this.#inFlight = undefined;
    this.#checkpointIfDue();
  }

  #commitNow(): void {
    const segment = this.#active;
    try {
      segment.write(this.#frame.take(segment.generation));
      this.#dependencies.writer.measure(segment);
    } catch (error) {
      this.#suspend(segment, error);
    }
  }

  async #commitInBackground(): Promise<void> {
    const segment = this.#active;
    try {
      segment.write(this.#frame.take(segment.generation));
      await segment.sync();
    } catch (error) {
      this.#suspend(segment, error);
    }
  }

  /**
   * Fsyncs a file and durably cancels its entries, so that it may be changed or replaced. Throws FileFailed, or StoreFailed
   * `io`.
   */
  revoke(path: string): void {
    if (this.loggedEnd(path) === 0) return;
    const { files, writer } = this.#dependencies;
    writer.check();
    try {
      syncPathNow(files, path);
    } catch (error) {
      throw error instanceof SyncFailed ? writer.syncFailed(error) : error;
    }
    this.#frame.revoke(this.#nameOf(path));
    this.#commitNow();
    this.#active.logged.delete(path);
    this.#other.logged.delete(path);
  }

  /**
   * Reports a failed fsync of a store file. If the file has logged bytes, a checkpoint could no longer detect their loss: the
   * store fails, and the next start replays them.
   */
  fileSyncFailed(path: string, error: unknown): void {
    if (this.loggedEnd(path) > 0) this.#dependencies.writer.syncFailed(error);
  }

  /** Drops everything that was logged so far from the log's files, starting with the next {@link maintain}. */
  erase(): void {
    this.#active.needsErasing = this.#other.needsErasing = true;
  }

  /** Called about once per second. Throws StoreFailed `io`. */
  maintain(now: Millis): void {
    this.#now = now;
    this.#checkpointedAt ??= now;
    if (this.#dependencies.writer.failure !== undefined) return;
    if (this.#resumesAt !== undefined && now >= this.#resumesAt) this.#resumesAt = undefined;
    const unlinked = [this.#active, this.#other].find((segment) => segment.isUnlinked);
    if (unlinked !== undefined) {
      return this.#suspend(unlinked, new FileFailed("not-found", unlinked.path, `${unlinked.path} was removed`));
    }
    const { end, needsErasing } = this.#active;
    if (end === 0) this.#frame.shrink();
    if (needsErasing || (end > 0 && now - this.#checkpointedAt >= CHECKPOINT_INTERVAL)) this.#isCheckpointDue = true;
    if (this.#other.end > 0 || this.#other.needsErasing) this.#startCheckpoint();
    else this.#checkpointIfDue();
  }

  /** Switches segments between two commits, so that all frames of a generation are durable before the next one has any. */
  #checkpointIfDue(): void {
    const isDue = this.#isCheckpointDue || this.#active.end >= CHECKPOINT_SHARE * this.#dependencies.segmentSize;
    if (!isDue || this.#frame.size > 0 || this.#inFlight !== undefined) return;
    if (this.#checkpoint !== undefined || this.#other.end > 0 || this.#dependencies.writer.failure !== undefined) {
      return;
    }
    [this.#active, this.#other] = [this.#other, this.#active];
    this.#begin(this.#active);
    this.#isCheckpointDue = false;
    this.#checkpointedAt = this.#now;
    this.#startCheckpoint();
  }

  #startCheckpoint(): void {
    this.#checkpoint ??= this.#runCheckpoint(this.#other).finally(() => {
      this.#checkpoint = undefined;
      this.#checkpointIfDue();
    });
  }

  /** A fatal error is left in the writer, where the next flush finds it. After any other, {@link maintain} tries again. */
  async #runCheckpoint(segment: Segment): Promise<void> {
    const { files, writer, log } = this.#dependencies;
    // The commit that started the checkpoint is acknowledged first.
    await writer.nextTurn();
    try {
      await syncPaths(files, [...segment.logged.keys()]);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      if (error instanceof SyncFailed || error.code === "other") writer.syncFailed(error);
      else if (!this.#hasLoggedFailure) log.error(`Checkpoint of the write-ahead log is delayed: ${error.message}`);
      this.#hasLoggedFailure = true;
      return;
    }
    this.#hasLoggedFailure = false;
    if (segment !== this.#other || writer.failure !== undefined) return;
    try {
      segment.invalidate();
      await segment.sync();
      segment.logged.clear();
    } catch (error) {
      try {
        this.#suspend(segment, error);
      } catch (failure) {
        if (failure !== writer.failure) throw failure;
      }
    }
  }

  /** A segment has failed: makes everything durable without the log, and turns it off for a while. Throws StoreFailed `io`. */
  #suspend(segment: Segment, error: unknown): void {
    if (!(error instanceof FileFailed)) throw error;
    const { files, writer, log } = this.#dependencies;
    writer.check();
    if (segment !== this.#active && segment !== this.#other) return;
    try {
      for (const path of this.#loggedPaths()) syncPathNow(files, path);
      this.#remove();
    } catch (failure) {
      throw writer.syncFailed(failure);
    }
    this.#resumesAt = this.#now + RETRY_DELAY;
    log.warn(`The write-ahead log is off for a minute, and each store file is fsynced by itself: ${error.message}`);
  }

  #loggedPaths(): string[] {
    return [...new Set([...this.#other.logged.keys(), ...this.#active.logged.keys()])];
  }

  #remove(): void {
    this.#other.remove();
    this.#active.remove();
    this.#frame.clear();
    this.#isCheckpointDue = false;
    [this.#active, this.#other] = this.#newSegments();
  }

  /**
   * Turns the log off. Unless the store has failed, fsyncs all logged files and removes the log. Rejects with FileFailed; the
   * log then stays for the next start.
   */
  async close(): Promise<void> {
    const { files, writer } = this.#dependencies;
    this.#resumesAt = Infinity;
    try {
      for (let work; (work = this.#next ?? this.#inFlight ?? this.#checkpoint) !== undefined;) {
        await work.catch(() => {});
      }
      if (writer.failure === undefined) await syncPaths(files, this.#loggedPaths());
      if (writer.failure === undefined) this.#remove();
    } finally {
      this.#active.close();
      this.#other.close();
    }
  }
}
