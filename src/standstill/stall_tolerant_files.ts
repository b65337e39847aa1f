/**
 * Files for a part of the process that stands still while the disk does not answer. What it asks of the disk then counts as
 * done, and is done afterwards, in order: until it is, nobody hears of anything that builds on it. Only who looks into a
 * directory that is to be changed has to wait for that, and the whole process with it.
 */
import {
  type DirectoryEntry,
  type DiskSpace,
  FileFailed,
  type FileLock,
  type Files,
  type OpenFile,
  type OpenOptions,
  type Unanswered,
} from "../ports/files.ts";
import type { Clock } from "../ports/clock.ts";
import type { Millis } from "../protocol/units.ts";
import { PATIENCE, type Pending, StallTolerantFile } from "./stall_tolerant_file.ts";
import type { DiskStall } from "./disk_stall.ts";

/** How often a disk that does not answer is looked at. */
const LOOK_INTERVAL: Millis = 10;
const NOTHING = new Uint8Array(0);
/** So long a sync beside all else may take. Others of the cluster have what it covers meanwhile. */
const SYNC_TIMEOUT: Millis = 2000;

/** Does something to the disk; answers what is under way, if it was not done in time. */
type Change = () => Unanswered | undefined | void;

export interface StallEvents {
  /** The disk has not answered since then; told again and again. `path`: what it was asked for. */
  hangs(since: Millis, path: string): void;
  /** It has done all that it was asked for meanwhile. */
  answers(since: Millis): void;
  /** Something of that failed, though it counts as done. */
  failed(error: FileFailed): void;
}

export class StallTolerantFiles implements Files {
  readonly stall: DiskStall;
  readonly #inner: Files;
  readonly #clock: Clock;
  readonly #events: StallEvents;
  /** Still to be done, in order; the first is under way. */
  readonly #changes: Change[] = [];
  #unanswered: Unanswered | undefined;
  #since: Millis = 0;
  /** How many of them are changes of directories. */
  #entries = 0;
  /** What the disk has not done yet, by the path of the file: it has one user at a time. */
  readonly pending = new Map<string, Set<Pending>>();
  /** Open files that were written to: whether the disk answers is tried with one of them. */
  readonly written = new Set<OpenFile>();

  /** `clock`: of what goes on. */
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

  space(path: string): DiskSpace | undefined {
    return this.#inner.space?.(path);
  }

  /** The files themselves, once no directory is to be changed any more. */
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

  /** Before a call that cannot be given up: that is only made while the disk answers. */
  tryDisk(path: string): void {
    const [file] = this.written;
    if (file?.writeWithin !== undefined && !this.isBehind) {
      this.change(path, () => file.writeWithin!(PATIENCE, NOTHING, 0));
    }
  }

  /** Syncs beside all else. While a disk does not answer what is written would fill the memory. */
  async watchedSync(file: OpenFile): Promise<void> {
    const cancel = this.#clock.wakeAt(this.#clock.now() + SYNC_TIMEOUT, () => this.#stallFor(file));
    try {
      await file.sync();
    } finally {
      cancel();
    }
  }

  /** Until the disk has what was written to `file`, unless that is closed by now. */
  #stallFor(file: OpenFile): void {
    if (this.isBehind || !this.written.has(file)) return;
    try {
      this.change(file.path, () => file.writeWithin?.(0, NOTHING, 0, true));
    } catch (error) {
      // The system tells a failure once: the sync that is under way may end well.
      if (!(error instanceof FileFailed)) throw error;
      this.#events.failed(error);
    }
  }

  /** Whether something is still to be done. */
  get isBehind(): boolean {
    return this.#changes.length > 0;
  }

  /** Does something to the disk, now or afterwards. Throws what that throws, if it is now. */
  change(path: string, change: Change): void {
    if (this.#changes.length > 0) return void this.#changes.push(change);
    const unanswered = change();
    if (!unanswered) return;
    this.#unanswered = unanswered;
    this.#changes.push(change);
    this.#since = this.#clock.now() - PATIENCE;
    this.stall.begin();
    this.#look(path);
  }

  #look(path: string): void {
    this.#events.hangs(this.#since, path);
    this.#clock.wakeAt(this.#clock.now() + LOOK_INTERVAL, () => {
      this.#goOn(0);
      if (this.#changes.length > 0) this.#look(path);
    });
  }

  /** Takes note of what is done, and has the rest done as far as the disk answers. */
  #goOn(limit: Millis): void {
    if (this.#changes.length === 0) return;
    try {
      while (this.#changes.length > 0) {
        if (this.#unanswered?.isDone(limit) === false) return;
        this.#changes.shift();
        this.#unanswered = this.#changes[0]?.() || undefined;
      }
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.#changes.length = 0;
      return this.#events.failed(error);
    }
    this.pending.clear();
    this.stall.end();
    this.#events.answers(this.#since);
  }
}
