/**
 * Records how far the log has been fsynced, in a file beside its segments. The log alone cannot tell a torn write from
 * the loss of its newest synced records; a log that ends before the watermark has lost some.
 *
 * Invariant: the watermark is never ahead of what was fsynced. It is written after each fsync of the log and before the
 * entries are acknowledged, but is not fsynced itself. It is therefore exact after a process crash, and after a power
 * loss it lags by the kernel's writeback delay.
 *
 *      0 "STANSYNC"   8 position   20 position (a second copy)
 *     position: 0 u32 segment number   4 u32 offset   8 u32 CRC-32C of bytes 0 to 8
 */
import { type Files, isShortage, type OpenFile } from "../../ports/files.ts";
import { replaceFile } from "../../ports/whole_file.ts";
import { crc32c } from "../wire/mod.ts";

export interface LogPosition {
  readonly segment: number;
  readonly offset: number;
}

const MAGIC = new TextEncoder().encode("STANSYNC");
const POSITION_BYTES = 12;
const FILE_BYTES = MAGIC.length + 2 * POSITION_BYTES;
const START: LogPosition = { segment: 0, offset: 0 };

export class SyncWatermark {
  readonly path: string;
  /** What the file held when the log was opened; `undefined` if it was missing or corrupt. */
  readonly recovered: LogPosition | undefined;
  readonly #files: Files;
  readonly #positions = new Uint8Array(2 * POSITION_BYTES);
  readonly #view = new DataView(this.#positions.buffer);
  #file: OpenFile | undefined;
  #segment: number;
  #offset: number;

  /** Reads the file and changes nothing. Throws FileFailed. */
  constructor(files: Files, directory: string) {
    this.#files = files;
    this.path = `${directory}/synced`;
    this.recovered = files.exists(this.path) ? readWatermark(files, this.path) : undefined;
    ({ segment: this.#segment, offset: this.#offset } = this.recovered ?? START);
  }

  /** Makes sure that the file exists durably. Returns false for lack of space or descriptors. Throws FileFailed. */
  ensure(): boolean {
    if (this.#file !== undefined) return true;
    return unlessShort(() => {
      if (this.recovered === undefined) {
        replaceFile(this.#files, this.path, (file) => file.writeAt(Uint8Array.of(...MAGIC, ...this.#encode()), 0));
      }
      this.#file = this.#files.open(this.path, { mode: "existing" });
    });
  }

  /** The log is durable up to `offset` in `segment`. Throws FileFailed. */
  record(segment: number, offset: number): void {
    if (segment === this.#segment && offset === this.#offset) return;
    // After a loss the watermark moves back. That is fsynced, so that a power loss does not report the loss again.
    const movesBack = isBefore({ segment, offset }, { segment: this.#segment, offset: this.#offset });
    this.#segment = segment;
    this.#offset = offset;
    if (this.ensure()) unlessShort(() => this.#file!.writeAt(this.#encode(), MAGIC.length, movesBack));
  }

  close(): void {
    this.#file?.close();
  }

  #encode(): Uint8Array {
    this.#view.setUint32(0, this.#segment, true);
    this.#view.setUint32(4, this.#offset, true);
    this.#view.setUint32(8, crc32c(this.#positions, 0, 8), true);
    return this.#positions.copyWithin(POSITION_BYTES, 0, POSITION_BYTES);
  }
}

export function isBefore(a: LogPosition, b: LogPosition): boolean {
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset);
}

function readWatermark(files: Files, path: string): LogPosition | undefined {
  const bytes = new Uint8Array(FILE_BYTES);
  const file = files.open(path, { mode: "read" });
  try {
    if (file.readAt(bytes, 0) < FILE_BYTES || !MAGIC.every((byte, i) => bytes[i] === byte)) return undefined;
  } finally {
    file.close();
  }
  const view = new DataView(bytes.buffer);
  for (let at = MAGIC.length; at < FILE_BYTES; at += POSITION_BYTES) {
    if (view.getUint32(at + 8, true) !== crc32c(bytes, at, at + 8)) continue;
    return { segment: view.getUint32(at, true), offset: view.getUint32(at + 4, true) };
  }
  // A power loss may tear both copies, because they are not fsynced.
  return START;
}

function unlessShort(write: () => void): boolean {
  try {
    write();
    return true;
  } catch (error) {
    if (isShortage(error)) return false;
    throw error;
  }
}
