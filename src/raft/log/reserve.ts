/**
 * A file that reserves disk space and is deleted when the disk is full, so that votes, compactions and the member
 * record can still be written. It is written incrementally, so that it does not delay the start.
 */
import { FileFailed, type Files } from "../../ports/files.ts";

export const RESERVE_BYTES = 16 * 1024 * 1024;
/** The file grows in steps of this size, through small writes. */
const PIECE_BYTES = 2 * 1024 * 1024, WRITE_BYTES = 128 * 1024;

export class Reserve {
  /** Releases other space once this reserve is spent. Returns whether there was any. */
  fallback: ((failure: FileFailed) => boolean) | undefined;
  readonly #files: Files;
  readonly #path: string;
  readonly #size: number;
  #held = 0;
  #isThere: boolean;

  /** A `size` of 0 disables the reserve. */
  constructor(files: Files, path: string, size: number) {
    this.#files = files;
    this.#path = path;
    this.#size = size;
    this.#isThere = files.exists(path);
    if (this.#isThere) this.#held = this.#present();
    if (this.#isThere && (size === 0 || this.#held > size)) this.#held = this.#giveUp();
  }

  /** Whether the file has its full size. */
  get isWhole(): boolean {
    return this.#held >= this.#size;
  }

  /** Grows the file by one step, or releases it if the disk is full. Returns whether it has its full size. */
  grow(): boolean {
    if (this.isWhole) return true;
    const end = Math.min(this.#size, this.#held + PIECE_BYTES);
    const bytes = new Uint8Array(WRITE_BYTES).fill(0xa5);
    try {
      const file = this.#files.open(this.#path, { mode: "create" });
      this.#isThere = true;
      try {
        while (this.#held < end) {
          const part = bytes.subarray(0, end - this.#held);
          file.writeAt(part, this.#held);
          this.#held += part.length;
        }
      } finally {
        file.close();
      }
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.spend();
    }
    return this.isWhole;
  }

  /** Releases the space. Returns whether there was any. */
  spend(): boolean {
    if (!this.#isThere) return false;
    const had = this.#held > 0;
    this.#held = this.#giveUp();
    return had;
  }

  /** Runs a write that must succeed on a full disk. If it finds no space, it is retried after releasing the reserve. */
  essential<T>(run: () => T): T {
    try {
      return run();
    } catch (error) {
      if (!(error instanceof FileFailed) || error.code !== "full") throw error;
      if (!this.spend() && this.fallback?.(error) !== true) throw error;
      return this.essential(run);
    }
  }

  #present(): number {
    const file = this.#files.open(this.#path, { mode: "read" });
    try {
      return file.size();
    } finally {
      file.close();
    }
  }

  #giveUp(): number {
    try {
      this.#files.remove(this.#path);
      this.#isThere = false;
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
    }
    return 0;
  }
}
