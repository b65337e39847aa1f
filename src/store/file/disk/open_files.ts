/** The file descriptor cache: files are opened on demand, and closed when idle or over the limit. */
import { FileFailed, type Files, type OpenFile } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import type { Millis } from "../../../protocol/units.ts";
import { VERSION_SIZE, versionBytes, versionProblem } from "../format/mod.ts";
import type { Syncable } from "./directories.ts";

/** A file is closed after this long without use. */
const IDLE_TIME: Millis = 1000;
/** The number of files to close when the process runs out of file descriptors. */
const CLOSED_WHEN_EXHAUSTED = 16;
/** The suffix of a file that is still being created. */
const UNFINISHED = ".new";

/** A store file, open or not. Read {@link file} for every operation, because the file may have been closed. */
export class FileHandle implements Syncable {
  /** Written to since the last sync. */
  unsynced = false;
  /** @internal The file must not be closed while this is above 0. */
  pins = 0;
  /** @internal */
  opened: OpenFile | undefined;
  /** @internal The value of the use counter at the last use, for LRU eviction. */
  lastUse = 0;
  /** @internal */
  idleSince: Millis = -Infinity;
  #closeWhenIdle = true;
  #isUnfinished = false;
  #wasSynced = false;
  readonly #all: OpenFiles;

  constructor(readonly path: string, all: OpenFiles) {
    this.#all = all;
  }

  /** False for files that are written continuously. */
  get closeWhenIdle(): boolean {
    return this.#closeWhenIdle;
  }

  set closeWhenIdle(value: boolean) {
    this.#closeWhenIdle = value;
    if (this.opened !== undefined) this.#all.watched.add(this);
  }

  /**
   * Whether all of the file is known to survive a power loss. That takes an fsync in this run: recovery may have truncated
   * the file, and its last writer may not have synced it.
   */
  get isDurable(): boolean {
    return this.#wasSynced && !this.unsynced && this.pins === 0;
  }

  /** @internal The current path, which is temporary until {@link finish}. */
  get place(): string {
    return this.#isUnfinished ? this.path + UNFINISHED : this.path;
  }

  /**
   * Creates the file, with its version header, under a temporary name, so that it is never seen half written.
   * {@link finish} renames it. Does nothing if creation has already begun. Throws FileFailed.
   */
  begin(): void {
    if (this.#isUnfinished) return;
    this.close();
    this.#isUnfinished = true;
    try {
      this.#all.make(this);
    } catch (error) {
      this.discard();
      throw error;
    }
    this.unsynced = true;
  }

  /** Renames the completed file to its final path, replacing any existing file. Throws FileFailed. */
  finish(): void {
    if (!this.#isUnfinished) return;
    this.close();
    this.#all.rename(this.place, this.path);
    this.#isUnfinished = false;
  }

  /** Closes it, and removes it if it was not finished. Throws FileFailed. */
  discard(): void {
    this.close();
    if (!this.#isUnfinished) return;
    this.#all.remove(this.place);
    this.#isUnfinished = false;
  }

  /** The open file, opened now if it was not. Throws FileFailed; StoreFailed `corrupt` if its version is wrong. */
  get file(): OpenFile {
    return this.#all.use(this);
  }

  /**
   * Blocks until the written data is durable. Throws FileFailed; the file is then closed, and fsync must not be
   * retried.
   */
  syncNow(): void {
    const file = this.#all.use(this);
    try {
      file.syncNow();
    } catch (error) {
      this.close();
      throw error;
    }
    this.unsynced = false;
    this.#wasSynced = true;
  }

  /** As {@link syncNow}, without blocking. */
  async sync(): Promise<void> {
    const file = this.#all.use(this);
    this.pins++;
    this.unsynced = false;
    try {
      await file.sync();
      this.#wasSynced = true;
    } catch (error) {
      this.unsynced = true;
      this.close();
      throw error;
    } finally {
      this.pins--;
    }
  }

  close(): void {
    this.#all.closed(this);
  }
}

export class OpenFiles {
  readonly #files: Files;
  readonly #limit: number;
  readonly #open = new Set<FileHandle>();
  /** @internal The open files that were used lately, or will be closed when idle. */
  readonly watched = new Set<FileHandle>();
  #uses = 0;
  /** The value of `#uses` at the last {@link maintain}. */
  #usesBefore = 0;
  #now: Millis = 0;
  /** Open files and their `lastUse` at the time of sorting, the oldest last. A file that was used since is skipped. */
  #byAge: (readonly [FileHandle, number])[] = [];

  /** `limit` 0: no limit. */
  constructor(files: Files, limit: number) {
    this.#files = files;
    this.#limit = limit;
  }

  /** The number of open files. */
  get count(): number {
    return this.#open.size;
  }

  handle(path: string): FileHandle {
    return new FileHandle(path, this);
  }

  /** @internal Called by the handle. */
  use(handle: FileHandle): OpenFile {
    // Writes to an unlinked file are lost, so its existence is checked after each idle period and once per second.
    if (handle.lastUse <= this.#usesBefore && handle.opened !== undefined) {
      this.watched.add(handle);
      this.#closeRemoved(handle);
    }
    handle.lastUse = ++this.#uses;
    if (handle.opened !== undefined) return handle.opened;
    const file = this.#openWithinLimit(() => this.#files.open(handle.place, { mode: "existing" }));
    try {
      checkVersion(file);
    } catch (error) {
      file.close();
      throw error;
    }
    return this.#opened(handle, file);
  }

  /** @internal Called by the handle. Creates its file with only the version header. */
  make(handle: FileHandle): void {
    const file = this.#openWithinLimit(() => this.#files.open(handle.place, { mode: "empty" }));
    this.#opened(handle, file).writeAt(versionBytes(), 0);
  }

  #opened(handle: FileHandle, file: OpenFile): OpenFile {
    handle.lastUse = ++this.#uses;
    handle.opened = file;
    handle.idleSince = this.#now;
    this.#open.add(handle);
    this.watched.add(handle);
    return file;
  }

  /** @internal Called by the handle. */
  rename(from: string, to: string): void {
    this.#files.rename(from, to);
  }

  /** @internal Called by the handle. */
  remove(path: string): void {
    this.#files.remove(path);
  }

  /** @internal Called by the handle. */
  closed(handle: FileHandle): void {
    handle.opened?.close();
    handle.opened = undefined;
    this.#open.delete(handle);
    this.watched.delete(handle);
  }

  /** Closes other files if the limit is reached, and retries once if the process runs out of file descriptors. */
  #openWithinLimit(open: () => OpenFile): OpenFile {
    if (this.#limit > 0 && this.#open.size >= this.#limit) this.#closeOldest(this.#open.size - this.#limit + 1);
    try {
      return open();
    } catch (error) {
      if (
        !(error instanceof FileFailed && error.code === "too-many-open") || !this.#closeOldest(CLOSED_WHEN_EXHAUSTED)
      ) {
        throw error;
      }
      return open();
    }
  }

  /**
   * Atomically creates or replaces a file with the version header and `content`. With `sync` the file is fsynced; the
   * caller fsyncs the directory. Throws FileFailed.
   */
  create(path: string, sync: boolean, content?: Uint8Array): void {
    const handle = this.handle(path);
    try {
      handle.begin();
      if (content !== undefined) handle.file.writeAt(content, VERSION_SIZE);
      if (sync) handle.syncNow();
      handle.finish();
    } finally {
      handle.discard();
    }
  }

  /** Tests whether a file can be written in `directory`. Throws FileFailed. */
  probe(directory: string): void {
    const path = `${directory}/.probe`;
    this.create(path, true);
    this.#files.remove(path);
  }

  /** Closes up to `count` least recently used files. Returns `false` if none could be closed. */
  #closeOldest(count: number): boolean {
    for (let closed = 0; closed < count; closed++) {
      let handle = this.#takeOldest();
      if (handle === undefined) {
        this.#sortByAge();
        handle = this.#takeOldest();
      }
      if (handle === undefined) return closed > 0;
      this.#retire(handle);
    }
    return true;
  }

  #takeOldest(): FileHandle | undefined {
    while (this.#byAge.length > 0) {
      const [handle, lastUse] = this.#byAge.pop()!;
      if (handle.lastUse === lastUse && handle.opened !== undefined && handle.pins === 0) return handle;
    }
  }

  #sortByAge(): void {
    this.#byAge = [...this.#open].map((handle) => [handle, handle.lastUse] as const).sort((a, b) => b[1] - a[1]);
  }

  /** Closes a file after an fsync of its writes: a later fsync through another descriptor may miss their errors. */
  #retire(handle: FileHandle): void {
    if (handle.unsynced) handle.syncNow();
    handle.close();
  }

  /** Closes idle files, and yields after each file. Called about once per second. */
  *maintain(now: Millis): Generator<void> {
    const usesBefore = this.#usesBefore;
    this.#usesBefore = this.#uses;
    this.#now = now;
    this.#byAge = [];
    for (const handle of [...this.watched]) {
      if (handle.opened === undefined) continue;
      if (handle.lastUse > usesBefore) {
        handle.idleSince = now;
        this.#closeRemoved(handle);
      } else if (!handle.closeWhenIdle) this.watched.delete(handle);
      else if (handle.pins === 0 && now - handle.idleSince >= IDLE_TIME) this.#retire(handle);
      yield;
    }
  }

  /** Closes a file that was unlinked, so that its next use fails. */
  #closeRemoved(handle: FileHandle): void {
    if (handle.opened !== undefined && handle.pins === 0 && !this.#files.exists(handle.place)) handle.close();
  }

  closeAll(): void {
    for (const handle of [...this.#open]) handle.close();
  }
}

/** Throws StoreFailed `corrupt` when the file does not begin with the version. */
export function checkVersion(file: OpenFile): void {
  const bytes = new Uint8Array(VERSION_SIZE);
  const problem = versionProblem(bytes, file.readAt(bytes, 0));
  if (problem !== undefined) throw new StoreFailed("corrupt", problem, { cause: `file "${file.path}", offset 0` });
}
