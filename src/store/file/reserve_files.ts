/** The files that only take up space: `.reserve` holds bytes, and the empty `.reserve.1` and so on hold inodes. */
import { FileFailed, type OpenFile } from "../../ports/files.ts";
import { fileSize } from "../../ports/whole_file.ts";
import { type FileStorePorts, join } from "./context.ts";

const WRITE_BYTES = 128 * 1024, RANDOM_BYTES = 64 * 1024;

export class ReserveFiles {
  bytes = 0;
  files = 0;
  readonly #path: string;
  readonly #ports: FileStorePorts;

  constructor(directory: string, ports: FileStorePorts) {
    this.#path = join(directory, ".reserve");
    this.#ports = ports;
  }

  /** Reads what an earlier run or an operator has left. A file that cannot be opened keeps its last known size. */
  examine(): void {
    const { files } = this.#ports;
    for (this.files = 0; files.exists(`${this.#path}.${this.files + 1}`);) this.files++;
    succeeds(() => this.bytes = files.exists(this.#path) ? fileSize(files, this.#path) : 0);
  }

  /** The bytes are random, so that a file system that compresses has to allocate them. Throws FileFailed. */
  addBytes(count: number): void {
    if (count <= 0) return;
    const bytes = new Uint8Array(Math.min(count, WRITE_BYTES));
    for (let at = 0; at < bytes.length; at += RANDOM_BYTES) {
      this.#ports.random.fill(bytes.subarray(at, at + RANDOM_BYTES));
    }
    this.#change((file) => {
      for (const end = this.bytes + count; this.bytes < end; this.bytes = Math.min(end, this.bytes + bytes.length)) {
        file.writeAt(bytes.subarray(0, end - this.bytes), this.bytes);
      }
    });
  }

  /** Throws FileFailed. */
  addFiles(count: number): void {
    for (const end = this.files + count; this.files < end; this.files++) {
      this.#ports.files.open(`${this.#path}.${this.files + 1}`, { mode: "create" }).close();
    }
  }

  /** Returns whether it has released any. A file that cannot be truncated is removed. */
  releaseBytes(count: number): boolean {
    const before = this.bytes;
    if (count <= 0 || before === 0) return false;
    const truncate = (file: OpenFile) => file.truncate(this.bytes = Math.max(0, this.bytes - count));
    if (succeeds(() => this.#change(truncate))) return true;
    this.bytes = this.#remove(this.#path) ? 0 : before;
    return this.bytes === 0;
  }

  /** Returns whether it has released any. */
  releaseFiles(count: number): boolean {
    const before = this.files;
    while (this.files > Math.max(0, before - count) && this.#remove(`${this.#path}.${this.files}`)) this.files--;
    return this.files < before;
  }

  #change(change: (file: OpenFile) => void): void {
    const file = this.#ports.files.open(this.#path, { mode: "create" });
    try {
      this.bytes = file.size();
      change(file);
    } finally {
      file.close();
    }
  }

  #remove(path: string): boolean {
    const report = (text: string) => this.#ports.log.error(`The reserved disk space cannot be released: ${text}`);
    return succeeds(() => this.#ports.files.remove(path), report);
  }
}

function succeeds(call: () => unknown, report?: (text: string) => void): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (!(error instanceof FileFailed)) throw error;
    report?.(error.message);
    return false;
  }
}
