/** The files that only take up space: `.reserve` holds bytes, and the empty `.reserve.1` and so on hold inodes. */
import { FileFailed } from "../../ports/files.ts";
import { ReserveFile } from "../../ports/reserve_file.ts";
import { type FileStorePorts, join } from "./context.ts";

export class ReserveFiles {
  files = 0;
  readonly #path: string;
  readonly #file: ReserveFile;
  readonly #ports: FileStorePorts;

  constructor(directory: string, ports: FileStorePorts) {
    this.#path = join(directory, ".reserve");
    this.#file = new ReserveFile(this.#path, ports);
    this.#ports = ports;
  }

  get bytes(): number {
    return this.#file.bytes;
  }

  /** Reads what an earlier run or an operator has left. A file that cannot be opened keeps its last known size. */
  examine(): void {
    const { files } = this.#ports;
    for (this.files = 0; files.exists(`${this.#path}.${this.files + 1}`);) this.files++;
    succeeds(() => this.#file.examine());
  }

  /** Throws FileFailed. */
  addBytes(count: number): void {
    this.#file.add(count);
  }

  /** Throws FileFailed. */
  addFiles(count: number): void {
    for (const end = this.files + count; this.files < end; this.files++) {
      this.#ports.files.open(`${this.#path}.${this.files + 1}`, { mode: "create" }).close();
    }
  }

  /** Returns whether it has released any. */
  releaseBytes(count: number): boolean {
    return count > 0 && this.bytes > 0 && this.#release(() => this.#file.release(count));
  }

  /** Returns whether it has released any. */
  releaseFiles(count: number): boolean {
    const before = this.files;
    const removeLast = () => this.#ports.files.remove(`${this.#path}.${this.files}`);
    while (this.files > Math.max(0, before - count) && this.#release(removeLast)) this.files--;
    return this.files < before;
  }

  #release(call: () => void): boolean {
    return succeeds(call, (text) => this.#ports.log.error(`The reserved disk space cannot be released: ${text}`));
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
