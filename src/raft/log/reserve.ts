/**
 * A file that reserves disk space and is deleted when the disk is full, so that votes, compactions and the member
 * record can still be written. It is written incrementally, so that it does not delay the start.
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import type { Random } from "../../ports/random.ts";
import { ReserveFile } from "../../ports/reserve_file.ts";

export const RESERVE_BYTES = 16 * 1024 * 1024;
/** The file grows in steps of this size. */
const PIECE_BYTES = 2 * 1024 * 1024;
/** Releases up to 1.7.0 fill the file with this byte, which takes no space on a disk that compresses. */
const OLD_FILLING = 0xa5;

export class Reserve {
  /** Releases other space once this reserve is spent. Returns whether there was any. */
  fallback: ((failure: FileFailed) => boolean) | undefined;
  readonly #files: Files;
  readonly #file: ReserveFile;
  readonly #size: number;

  /** A `size` of 0 disables the reserve. */
  constructor(files: Files, random: Random, path: string, size: number) {
    this.#files = files;
    this.#file = new ReserveFile(path, { files, random });
    this.#size = size;
    this.#file.examine();
    if (this.#file.bytes > size || this.#file.bytes === 0 || this.#isCompressible()) this.spend();
  }

  /** Whether the file has its full size. */
  get isWhole(): boolean {
    return this.#file.bytes >= this.#size;
  }

  /** Grows the file by one step, or releases it if the disk is full. Returns whether it has its full size. */
  grow(): boolean {
    try {
      this.#file.add(Math.min(PIECE_BYTES, this.#size - this.#file.bytes));
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.spend();
    }
    return this.isWhole;
  }

  /** Releases the space. Returns whether there was any. */
  spend(): boolean {
    const had = this.#file.bytes > 0;
    try {
      if (this.#files.exists(this.#file.path)) this.#file.remove();
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
    }
    this.#file.bytes = 0;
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

  #isCompressible(): boolean {
    const [file, head] = [this.#files.open(this.#file.path, { mode: "read" }), new Uint8Array(16)];
    try {
      file.readAt(head, 0);
      return head.every((byte) => byte === OLD_FILLING);
    } finally {
      file.close();
    }
  }
}
