/** One of the two files of the write-ahead log. It is created on first use. Its methods throw FileFailed. */
import { FileFailed, type Files, type OpenFile } from "../../../ports/files.ts";
import type { Offset } from "../../../protocol/units.ts";
import { FRAME_HEADER_SIZE, type Generation } from "./frame.ts";

export const SEGMENT_NAMES = [".wal.0", ".wal.1"] as const;

/** The file grows by zeros ahead of its frames, because an fdatasync that changes no file size is cheaper. */
const MIN_GROWTH = 16 * 1024, MAX_GROWTH = 256 * 1024;

/** A store file that has entries in a segment. */
export interface LoggedFile {
  /** Its encoded path within the store's directory. */
  readonly name: Uint8Array;
  readonly anchor: number;
  /** The end of its last logged append. */
  end: Offset;
}

export class Segment {
  generation: Generation = { number: 0, salt: 0 };
  /** By path. Includes the files whose entries are not written yet. */
  readonly logged = new Map<string, LoggedFile>();
  /** The end of this generation's frames. */
  end: Offset = 0;
  /** The file may hold the content of an erased message. */
  needsErasing = false;
  readonly path: string;
  readonly #directory: string;
  readonly #files: Files;
  #file: OpenFile | undefined;
  #isCreated = false;
  #allocated: Offset = 0;
  #syncsInFlight = 0;
  #isClosed = false;

  constructor(files: Files, directory: string, path: string) {
    this.#files = files;
    this.#directory = directory;
    this.path = path;
  }

  /** Whether something else has removed the file. */
  get isUnlinked(): boolean {
    return this.#file !== undefined && !this.#files.exists(this.path);
  }

  write(frame: Uint8Array): void {
    const file = this.open();
    const at = this.end;
    this.end += frame.length;
    file.writeAt(frame, at);
    if (this.end > this.#allocated) this.#grow(file);
  }

  /** Creates the file durably, unless that is done. */
  open(): OpenFile {
    this.#file ??= this.#files.open(this.path, { mode: "empty" });
    if (!this.#isCreated) this.#files.syncDirectory(this.#directory);
    this.#isCreated = true;
    return this.#file;
  }

  #grow(file: OpenFile): void {
    const growth = Math.min(Math.max(this.end, MIN_GROWTH), MAX_GROWTH);
    this.#allocated = this.end + growth;
    try {
      file.writeAt(new Uint8Array(growth), this.end);
    } catch (error) {
      if (!(error instanceof FileFailed && error.code === "full")) throw error;
      file.truncate(this.end);
    }
  }

  syncNow(): void {
    this.#file?.syncNow();
  }

  async sync(): Promise<void> {
    this.#syncsInFlight++;
    try {
      await this.#file?.sync();
    } finally {
      if (--this.#syncsInFlight === 0 && this.#isClosed) this.#file?.close();
    }
  }

  /** Makes the frames invalid, as of the next fsync. */
  invalidate(): void {
    if (this.needsErasing) {
      this.#file?.truncate(0);
      this.#allocated = 0;
      this.needsErasing = false;
    } else this.#file?.writeAt(new Uint8Array(FRAME_HEADER_SIZE), 0);
    this.end = 0;
  }

  /** Durably removes the file. The segment cannot be used afterwards. */
  remove(): void {
    this.close();
    if (this.#file === undefined) return;
    this.#files.remove(this.path);
    this.#files.syncDirectory(this.#directory);
  }

  close(): void {
    this.#isClosed = true;
    if (this.#syncsInFlight === 0) this.#file?.close();
  }
}
