/** A file of the store that only takes up space, and is removed when the disk is full. */
import { FileFailed, type Files } from "../../ports/files.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import type { Millis, Offset } from "../../protocol/units.ts";
import { type FileContext, join } from "./context.ts";
import { fileSize } from "../../ports/whole_file.ts";

const NAME = ".reserve";
/** The reserve takes this share of a small disk at most. */
const SHARE_MAX = 1 / 8;
const WRITE_BYTES = 128 * 1024, RANDOM_BYTES = 64 * 1024;
/** A quota can refuse the space that the disk reports as free. The next attempt then waits this long. */
const RETRY_DELAY: Millis = 1_000;

export class FileReserve implements SpaceReserve {
  readonly #context: FileContext;
  readonly #path: string;
  readonly #reclaim: () => void;
  #isWhole = false;
  #failedAt: Millis = -Infinity;

  /** `reclaim` removes the files that the store no longer needs. */
  constructor(context: FileContext, reclaim: () => void) {
    this.#context = context;
    this.#path = join(context.options.directory, NAME);
    this.#reclaim = reclaim;
  }

  spend(failure: Error): boolean {
    if (!isDiskFull(failure) || !this.#context.ports.files.exists(this.#path)) return false;
    this.#isWhole = false;
    return this.#remove();
  }

  restore(): StoreFailed | undefined {
    if (this.#isWhole) return undefined;
    const { ports: { files, clock }, options: { directory, reserveBytes } } = this.#context;
    const size = Math.min(reserveBytes, Math.floor((files.space?.(directory)?.size ?? 0) * SHARE_MAX));
    const lack = () => new StoreFailed("full", `no space left on the disk of ${directory}`);
    if (clock.now() < this.#failedAt + RETRY_DELAY) return lack();
    try {
      const held = sizeOf(files, this.#path);
      const hasSpace = () => size - held <= (files.space?.(directory)?.free ?? Infinity);
      if (!hasSpace()) this.#reclaim();
      if (!hasSpace()) return lack();
      if (held < size) this.#fill(held, size);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      // Any other failure says nothing about the space, and the store's own writes will report it.
      if (error.code !== "full") return undefined;
      this.#failedAt = clock.now();
      this.#remove();
      return lack();
    }
    this.#isWhole = true;
    return undefined;
  }

  /** The bytes are random, so that a file system that compresses has to allocate them. */
  #fill(from: Offset, to: Offset): void {
    const { files, random } = this.#context.ports;
    const bytes = new Uint8Array(WRITE_BYTES);
    for (let at = 0; at < bytes.length; at += RANDOM_BYTES) random.fill(bytes.subarray(at, at + RANDOM_BYTES));
    const file = files.open(this.#path, { mode: "create" });
    try {
      for (let at = from; at < to; at += bytes.length) file.writeAt(bytes.subarray(0, to - at), at);
    } finally {
      file.close();
    }
  }

  #remove(): boolean {
    try {
      this.#context.ports.files.remove(this.#path);
      return true;
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.#context.ports.log.error(`The reserved disk space cannot be released: ${error.message}`);
      return false;
    }
  }
}

function isDiskFull(error: unknown): boolean {
  return error instanceof FileFailed ? error.code === "full" : error instanceof Error && isDiskFull(error.cause);
}

function sizeOf(files: Files, path: string): Offset {
  return files.exists(path) ? fileSize(files, path) : 0;
}
