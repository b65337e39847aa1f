/**
 * Tracks directories with unsynced creations, renames or removals. One fsync of a directory serves all callers that
 * requested it before it started.
 */
import type { Files } from "../../../ports/files.ts";
import type { WriteSteps } from "./disk_writer.ts";

/** The maximum number of concurrent directory fsyncs. Each needs a file descriptor. */
const AT_ONCE = 32;

/** A file or directory that can be fsynced. */
export interface Syncable {
  /** Blocks until the changes are durable. Throws FileFailed. */
  syncNow(): void;
  /** As {@link syncNow}, without blocking. */
  sync(): Promise<void>;
}

class Directory implements Syncable {
  /** The directory has changed since the last fsync started. */
  isChanged = false;
  /** The fsync in flight, and the one queued after it. */
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  readonly #path: string;
  readonly #files: Files;
  readonly #onDurable: () => void;

  /** `onDurable` is called when all changes are durable. */
  constructor(path: string, files: Files, onDurable: () => void) {
    this.#path = path;
    this.#files = files;
    this.#onDurable = onDurable;
  }

  syncNow(): void {
    this.#files.syncDirectory(this.#path);
    this.isChanged = false;
    this.#onDurable();
  }

  sync(): Promise<void> {
    if (this.#running === undefined) return this.#running = this.#begin();
    return this.#next ??= this.#running.catch(() => {}).then(() => {
      this.#next = undefined;
      return this.#running = this.#begin();
    });
  }

  async #begin(): Promise<void> {
    this.isChanged = false;
    try {
      await this.#files.syncDirectoryBeside(this.#path);
    } catch (error) {
      this.isChanged = true;
      throw error;
    } finally {
      this.#running = undefined;
    }
    if (!this.isChanged) this.#onDurable();
  }
}

export class Directories {
  readonly #files: Files;
  readonly #sync: boolean;
  /** Directories that may have unsynced changes. */
  readonly #changed = new Map<string, Directory>();

  /** `sync`: whether {@link keep} fsyncs immediately. */
  constructor(files: Files, sync: boolean) {
    this.#files = files;
    this.#sync = sync;
  }

  /** Marks a directory as changed. The change is durable after an fsync of the result, or after {@link syncSteps}. */
  changed(path: string): Syncable {
    let directory = this.#changed.get(path);
    if (directory === undefined) {
      // A queued fsync can end after its object has left the map, and does not cover the changes of a later one.
      const onDurable = () => this.#changed.get(path) === directory && this.#changed.delete(path);
      directory = new Directory(path, this.#files, onDurable);
      this.#changed.set(path, directory);
    }
    directory.isChanged = true;
    return directory;
  }

  /** Like {@link changed}, but also fsyncs the directory if syncing is enabled. Throws FileFailed. */
  keep(path: string): void {
    const directory = this.changed(path);
    if (this.#sync) directory.syncNow();
  }

  /** Yields all changed directories for fsync. */
  *syncSteps(): WriteSteps {
    const changed = [...this.#changed];
    while (changed.length > 0) {
      const next = changed.splice(0, AT_ONCE).filter(([path]) =>
        this.#files.exists(path) || !this.#changed.delete(path)
      );
      yield next.map(([, directory]) => directory);
    }
  }
}
