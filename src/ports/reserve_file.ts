/** A file that only takes up space. Its bytes are random, so that a file system that compresses has to allocate them. */
import { FileFailed, type Files, type OpenFile } from "./files.ts";
import type { Random } from "./random.ts";
import { fileSize } from "./whole_file.ts";

/** A file system compresses at most 128 kB together. `Random.fill` takes at most 64 kB. */
const WRITE_BYTES = 128 * 1024, RANDOM_BYTES = 64 * 1024;

export class ReserveFile {
  /** The size as of the last call. */
  bytes = 0;
  readonly #files: Files;
  readonly #random: Random;

  constructor(readonly path: string, { files, random }: { readonly files: Files; readonly random: Random }) {
    this.#files = files;
    this.#random = random;
  }

  /** Reads the size that an earlier run or an operator has left. Throws FileFailed. */
  examine(): void {
    this.bytes = this.#files.exists(this.path) ? fileSize(this.#files, this.path) : 0;
  }

  /** Throws FileFailed. */
  add(count: number): void {
    if (count <= 0) return;
    const bytes = new Uint8Array(Math.min(count, WRITE_BYTES));
    for (let at = 0; at < bytes.length; at += RANDOM_BYTES) this.#random.fill(bytes.subarray(at, at + RANDOM_BYTES));
    this.#change((file) => {
      for (const end = this.bytes + count; this.bytes < end; this.bytes = Math.min(end, this.bytes + bytes.length)) {
        file.writeAt(bytes.subarray(0, end - this.bytes), this.bytes);
      }
    });
  }

  /** A file that cannot be truncated is removed. Throws FileFailed if that fails too. */
  release(count: number): void {
    const before = this.bytes;
    try {
      this.#change((file) => file.truncate(this.bytes = Math.max(0, this.bytes - count)));
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.bytes = before;
      this.remove();
    }
  }

  /** Throws FileFailed. */
  remove(): void {
    this.#files.remove(this.path);
    this.bytes = 0;
  }

  #change(change: (file: OpenFile) => void): void {
    const file = this.#files.open(this.path, { mode: "create" });
    try {
      this.bytes = file.size();
      change(file);
    } finally {
      file.close();
    }
  }
}
