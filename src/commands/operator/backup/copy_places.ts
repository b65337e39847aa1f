/** The destinations and sources of backups: files or the standard streams. */
import { parentFolder } from "../../../config/mod.ts";
import { FileFailed, type FileLock, type Files, type OpenFile } from "../../../ports/files.ts";
import { Nuid } from "../../../protocol/nuid.ts";
import { CommandFailed, type CommandIo } from "../../command.ts";
import { lastAttempt } from "./backup_file.ts";

export interface Target {
  write(bytes: Uint8Array): void;
  /** Begins another attempt. A file discards what was written; a pipe cannot. */
  rewind(): void;
  /** Completes the backup. A file is durable when this returns. */
  finish(): void;
  /** Discards what was written. */
  abandon(): void;
}

/** A new file, which gets its final name only when it is complete. */
class FileTarget implements Target {
  readonly #files: Files;
  readonly #path: string;
  readonly #unfinished: string;
  readonly #lock: FileLock;
  readonly #file: OpenFile;
  #size = 0;

  /** Throws FileFailed, also where the file exists. */
  constructor(files: Files, path: string) {
    if (files.exists(path)) throw new FileFailed("exists", path, `the file ${path} exists already`);
    this.#files = files;
    this.#path = path;
    this.#unfinished = `${path}.unfinished`;
    // Taking the lock first would create the file readable for all users.
    files.open(this.#unfinished, { mode: "create", permissions: 0o600 }).close();
    const lock = files.lock(this.#unfinished);
    if (lock === undefined) {
      throw new FileFailed("exists", path, `another backup is being written to ${this.#unfinished}`);
    }
    this.#lock = lock;
    // This truncates what a killed backup has left.
    this.#file = files.open(this.#unfinished, { mode: "empty" });
  }

  write(bytes: Uint8Array): void {
    this.#file.writeAt(bytes, this.#size);
    this.#size += bytes.length;
  }

  rewind(): void {
    this.#file.truncate(this.#size = 0);
  }

  finish(): void {
    this.#file.syncNow();
    this.#file.close();
    this.#files.rename(this.#unfinished, this.#path);
    this.#files.syncDirectory(parentFolder(this.#path));
    this.#lock.release();
  }

  abandon(): void {
    this.#file.close();
    this.#files.remove(this.#unfinished);
    this.#lock.release();
  }
}

/** `-` is standard output, where the end record marks a complete backup. Throws FileFailed if the file exists. */
export function targetOf(path: string, io: CommandIo): Target {
  if (path !== "-") return new FileTarget(io.files, path);
  const write = (bytes: Uint8Array) => streaming("write to standard output", () => io.write(bytes));
  return { write, rewind() {}, finish() {}, abandon() {} };
}

/** Turns an error on a pipe into CommandFailed. */
function streaming<T>(what: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    throw new CommandFailed(`cannot ${what}: ${(error as Error).message}`);
  }
}

/** A backup that can be read more than once. */
export interface Source {
  /** Returns a reader from the start of the backup. It returns the number of bytes read; 0 at the end. */
  reader(): (into: Uint8Array) => number;
  close(): void;
}

/** `-` is standard input, spooled to a temporary file that disappears however the process ends. Throws FileFailed. */
export function sourceOf(path: string, io: CommandIo): Source {
  if (path !== "-") return sourceIn(io.files.open(path, { mode: "read" }), () => {});
  const folder = io.environment("TMPDIR") ?? io.environment("TEMP") ?? "/tmp";
  const kept = `${folder}/nats-streaming-restore-${new Nuid(io.systemWith(io.files).random).next()}`;
  const file = io.files.open(kept, { mode: "new", permissions: 0o600 });
  const source = sourceIn(file, removal(io.files, kept));
  try {
    const piece = new Uint8Array(1024 * 1024);
    for (let at = 0;;) {
      const count = streaming("read from standard input", () => io.readInput(piece));
      if (count === 0) return source;
      file.writeAt(piece.subarray(0, count), at);
      at += count;
    }
  } catch (error) {
    source.close();
    throw error;
  }
}

/**
 * Unlinks the file now if the system allows that for an open file, and otherwise when the returned function is called.
 */
function removal(files: Files, path: string): () => void {
  try {
    files.remove(path);
    return () => {};
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
    return () => files.remove(path);
  }
}

function sourceIn(file: OpenFile, closed: () => void): Source {
  return {
    reader() {
      let at = lastAttempt((into, offset) => file.readAt(into, offset));
      return (into) => {
        const count = file.readAt(into, at);
        at += count;
        return count;
      };
    },
    close() {
      file.close();
      closed();
    },
  };
}
