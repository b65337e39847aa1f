/**
 * The files of the pausable part. During a disk stall, changes appear to succeed and are queued in order. The part is
 * paused until they are done, so nothing that depends on them is sent. Only reading a directory with queued changes
 * blocks the whole process.
 */
import {
  type DirectoryEntry,
  type DiskSpace,
  FileFailed,
  type FileLock,
  type Files,
  type OpenFile,
  type OpenOptions,
  type PendingCall,
} from "../ports/files.ts";
import type { Cancel, Clock } from "../ports/clock.ts";
import type { Millis } from "../protocol/units.ts";
import { type Pending, STALL_THRESHOLD, StallTolerantFile } from "./stall_tolerant_file.ts";
import type { DiskStall } from "./disk_stall.ts";

/** The polling interval during a stall. */
const POLL_INTERVAL: Millis = 10;
const NOTHING = new Uint8Array(0);
/** A background fsync counts as stalled after this long. Until then, the other nodes' disks cover its data. */
const SYNC_TIMEOUT: Millis = 2000;

/** Performs a change. Returns the pending call if the disk did not complete it in time. */
type Change = () => PendingCall | undefined | void;

export interface StallEvents {
  /** Raised repeatedly during a stall that began at `since`, with a call for `path`. */
  hangs(since: Millis, path: string): void;
  /** The disk has completed all queued changes. */
  resumed(since: Millis): void;
  /** A queued change failed after it had appeared to succeed. */
  failed(error: FileFailed): void;
}

export class StallTolerantFiles implements Files {
  readonly stall: DiskStall;
  readonly #inner: Files;
  readonly #clock: Clock;
  readonly #events: StallEvents;
  /** The queued changes in order. The first is in flight. */
  readonly #changes: Change[] = [];
  #pendingCall: PendingCall | undefined;
  #since: Millis = 0;
  /** The number of queued changes to directories. */
  #entries = 0;
  /** The incomplete changes by path. A file has one user at a time. */
  readonly pending = new Map<string, Set<Pending>>();
  /** The open files that were written to. One of them is used to probe the disk. */
  readonly written = new Set<OpenFile>();
  /** The background fsyncs in flight, oldest first. */
  readonly #syncs = new Set<{ readonly file: OpenFile; readonly deadline: Millis }>();
  #watchdog: Cancel | undefined;

  /** `clock` is the process's clock, which never pauses. */
  constructor(inner: Files, clock: Clock, stall: DiskStall, events: StallEvents) {
    this.#inner = inner;
    this.#clock = clock;
    this.stall = stall;
    this.#events = events;
  }

  get openLimit(): number {
    return this.#inner.openLimit;
  }

  open(path: string, options: OpenOptions): OpenFile {
    const { mode } = options;
    if (mode === "read" || mode === "existing") {
      const file = this.#directories.open(path, options);
      return new StallTolerantFile(this, path, file, this.pending.get(path));
    }
    this.tryDisk(path);
    if (mode !== "empty" && this.isBehind && this.exists(path)) {
      if (mode === "new") throw new FileFailed("exists", path, `cannot open ${path}: it exists`);
      return this.open(path, { ...options, mode: "existing" });
    }
    const file = new StallTolerantFile(this, path);
    this.#changeEntries(path, () => void (file.inner = this.#inner.open(path, options)));
    return file;
  }

  list(path: string): DirectoryEntry[] {
    return this.#directories.list(path);
  }

  exists(path: string): boolean {
    return this.#directories.exists(path);
  }

  isWritable(path: string): boolean {
    return this.#directories.isWritable(path);
  }

  makeDirectory(path: string): void {
    this.#changeEntries(path, () => this.#inner.makeDirectory(path));
  }

  remove(path: string): void {
    this.#changeEntries(path, () => this.#inner.remove(path));
  }

  removeBeside(path: string): Promise<void> {
    return this.stall.beside(() => this.#inner.removeBeside(path));
  }

  removeTree(path: string): void {
    this.#changeEntries(path, () => this.#inner.removeTree(path));
  }

  removeEmptyDirectory(path: string): boolean {
    return this.#directories.removeEmptyDirectory(path);
  }

  rename(from: string, to: string): void {
    this.#changeEntries(from, () => this.#inner.rename(from, to));
  }

  syncDirectory(path: string): void {
    this.#changeEntries(path, () => this.#inner.syncDirectory(path));
  }

  syncDirectoryBeside(path: string): Promise<void> {
    return this.stall.beside(() => this.#inner.syncDirectoryBeside(path));
  }

  lock(path: string): FileLock | undefined {
    return this.#directories.lock(path);
  }

  acceptsName(name: string): boolean {
    return this.#inner.acceptsName?.(name) ?? true;
  }

  space(path: string): DiskSpace | undefined {
    return this.#inner.space?.(path);
  }

  /** The underlying files, once no directory change is queued. */
  get #directories(): Files {
    while (this.#entries > 0 && this.#changes.length > 0) this.#goOn(Infinity);
    return this.#inner;
  }

  #changeEntries(path: string, run: () => void): void {
    this.tryDisk(path);
    this.#entries++;
    try {
      this.change(path, () => {
        run();
        this.#entries--;
      });
    } catch (error) {
      this.#entries--;
      throw error;
    }
  }

  /** Probes the disk before a call that has no timeout. */
  tryDisk(path: string): void {
    const [file] = this.written;
    if (file?.writeWithin !== undefined && !this.isBehind) {
      this.change(path, () => file.writeWithin!(STALL_THRESHOLD, NOTHING, 0));
    }
  }

  /** Syncs in the background, and pauses the part on a stall, because its writes would otherwise fill the memory. */
  async watchedSync(file: OpenFile): Promise<void> {
    const sync = { file, deadline: this.#clock.now() + SYNC_TIMEOUT };
    this.#syncs.add(sync);
    if (this.#watchdog === undefined && this.written.size > 0) this.#watch(sync.deadline);
    try {
      await file.sync();
    } finally {
      this.#syncs.delete(sync);
    }
  }

  /** One timer watches all fsyncs, because a leader makes one per commit. */
  #watch(at: Millis): void {
    this.#watchdog?.();
    this.#watchdog = this.#clock.wakeAt(at, () => {
      this.#watchdog = undefined;
      for (const sync of this.#syncs) {
        if (sync.deadline > this.#clock.now()) return this.#watch(sync.deadline);
        this.#syncs.delete(sync);
        this.#stallFor(sync.file);
      }
    });
  }

  /** To be called for each file that is closed. With the last one the timer ends, so that the process can exit. */
  closed(file: OpenFile): void {
    this.written.delete(file);
    if (this.written.size > 0) return;
    this.#watchdog?.();
    this.#watchdog = undefined;
  }

  /** Pauses the part until the writes to `file` are durable, unless it has been closed. */
  #stallFor(file: OpenFile): void {
    if (this.isBehind || !this.written.has(file)) return;
    try {
      this.change(file.path, () => file.writeWithin?.(0, NOTHING, 0, true));
    } catch (error) {
      // The kernel reports a write error only once, so the fsync in flight may still succeed.
      if (!(error instanceof FileFailed)) throw error;
      this.#events.failed(error);
    }
  }

  /** Whether changes are queued. */
  get isBehind(): boolean {
    return this.#changes.length > 0;
  }

  /** Performs a change now, or queues it during a stall. Only an immediate change can throw. */
  change(path: string, change: Change): void {
    if (this.#changes.length > 0) return void this.#changes.push(change);
    const pendingCall = change();
    if (!pendingCall) return;
    this.#pendingCall = pendingCall;
    this.#changes.push(change);
    this.#since = this.#clock.now() - STALL_THRESHOLD;
    this.stall.begin();
    this.#poll(path);
  }

  #poll(path: string): void {
    this.#events.hangs(this.#since, path);
    this.#clock.wakeAt(this.#clock.now() + POLL_INTERVAL, () => {
      this.#goOn(0);
      if (this.#changes.length > 0) this.#poll(path);
    });
  }

  /** Completes as many queued changes as the disk allows within `limit`. */
  #goOn(limit: Millis): void {
    if (this.#changes.length === 0) return;
    try {
      while (this.#changes.length > 0) {
        if (this.#pendingCall?.isDone(limit) === false) return;
        this.#changes.shift();
        this.#pendingCall = this.#changes[0]?.() || undefined;
      }
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.#changes.length = 0;
      return this.#events.failed(error);
    }
    this.pending.clear();
    this.stall.end();
    this.#events.resumed(this.#since);
  }
}
