/**
 * The Files port as the store sees it: a file's log entries are revoked before its logged bytes change or its name passes to
 * another file. A removal needs no revoke, because a replay skips missing files.
 */
import type { Files, OpenFile } from "../../../ports/files.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { WriteAheadLog } from "./write_ahead_log.ts";

/** Channel directories must not be renamed through the result. */
export function guardedFiles(files: Files, log: WriteAheadLog): Files {
  return {
    get openLimit() {
      return files.openLimit;
    },
    open(path, options) {
      if (options.mode !== "read" && options.mode !== "existing") log.revoke(path);
      return new GuardedFile(files.open(path, options), log);
    },
    rename(from, to) {
      log.revoke(from);
      log.revoke(to);
      files.rename(from, to);
    },
    list: (path) => files.list(path),
    exists: (path) => files.exists(path),
    isWritable: (path) => files.isWritable(path),
    makeDirectory: (path) => files.makeDirectory(path),
    remove: (path) => files.remove(path),
    removeBeside: (path) => files.removeBeside(path),
    removeTree: (path) => files.removeTree(path),
    removeEmptyDirectory: (path) => files.removeEmptyDirectory(path),
    syncDirectory: (path) => files.syncDirectory(path),
    syncDirectoryBeside: (path) => files.syncDirectoryBeside(path),
    lock: (path) => files.lock(path),
    acceptsName: (name) => files.acceptsName?.(name) ?? true,
    space: (path) => files.space?.(path),
  };
}

class GuardedFile implements OpenFile {
  readonly path: string;
  readonly #file: OpenFile;
  readonly #log: WriteAheadLog;

  constructor(file: OpenFile, log: WriteAheadLog) {
    this.path = file.path;
    this.#file = file;
    this.#log = log;
  }

  size(): Offset {
    return this.#file.size();
  }

  readAt(into: Uint8Array, at: Offset): number {
    return this.#file.readAt(into, at);
  }

  writeAt(bytes: Uint8Array, at: Offset, durably = false): void {
    this.#changesFrom(at);
    this.#file.writeAt(bytes, at);
    if (durably) this.syncNow();
  }

  truncate(size: Offset): void {
    this.#changesFrom(size);
    this.#file.truncate(size);
  }

  #changesFrom(at: Offset): void {
    if (at < this.#log.loggedEnd(this.path)) this.#log.revoke(this.path);
  }

  syncNow(): void {
    try {
      this.#file.syncNow();
    } catch (error) {
      this.#log.fileSyncFailed(this.path, error);
      throw error;
    }
  }

  async sync(): Promise<void> {
    try {
      await this.#file.sync();
    } catch (error) {
      this.#log.fileSyncFailed(this.path, error);
      throw error;
    }
  }

  close(): void {
    this.#file.close();
  }
}
