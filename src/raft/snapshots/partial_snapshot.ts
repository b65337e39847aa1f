/**
 * A partly fetched snapshot, stored as `<term>-<index>.partial` so that its transfer resumes after a restart. Nothing
 * is synced: checksums reveal what a power loss corrupts, and that part is fetched again.
 *
 *     0 u32 total size of the snapshot   4 u32 CRC-32C of bytes 0 to 4   then pieces: u32 length, u32 CRC-32C, bytes
 */
import { FileFailed, type Files, type OpenFile } from "../../ports/files.ts";
import { makeDurableDirectory } from "../log/mod.ts";
import { crc32c } from "../wire/mod.ts";

const HEAD_BYTES = 8;

export class PartialSnapshot {
  /** The number of bytes fetched. */
  size = 0;
  /** The size of the whole snapshot, or 0 while it is unknown. */
  total = 0;
  /** Allocated once for the whole snapshot, because joining pieces would double the peak memory. */
  #bytes = new Uint8Array(0);
  #at = 0;
  #file: OpenFile | undefined;

  /** Resumes an earlier process's transfer of this snapshot, and deletes the remains of other transfers. */
  constructor(
    readonly files: Files,
    readonly directory: string,
    readonly index: number,
    readonly term: number,
  ) {
    this.#guard(() => {
      makeDurableDirectory(files, directory);
      removePartials(files, directory, (name) => name !== this.#name);
      this.#file = files.open(`${directory}/${this.#name}`, { mode: "create" });
      this.#recover(this.#file);
    });
  }

  get isWhole(): boolean {
    return this.total > 0 && this.size >= this.total;
  }

  /** Adds the next piece. A different total means a different image, so the transfer restarts without this piece. */
  add(total: number, piece: Uint8Array): void {
    if ((this.total !== 0 && this.total !== total) || this.size + piece.length > total) return this.restart();
    const isFirst = this.total === 0;
    this.total = total;
    this.#append(piece);
    this.#guard(() => {
      if (isFirst) this.#write(head(total));
      this.#write(pieceHead(piece));
      this.#write(piece);
    });
  }

  /** Discards everything fetched so far. */
  restart(): void {
    this.size = this.total = this.#at = 0;
    this.#bytes = new Uint8Array(0);
    this.#guard(() => this.#file?.truncate(0));
  }

  /** Returns the bytes fetched so far. */
  bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.size);
  }

  #append(piece: Uint8Array): void {
    if (this.size === 0) this.#bytes = new Uint8Array(this.total);
    this.#bytes.set(piece, this.size);
    this.size += piece.length;
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  get #name(): string {
    return `${this.term}-${this.index}.partial`;
  }

  #recover(file: OpenFile): void {
    const header = new Uint8Array(HEAD_BYTES);
    const view = new DataView(header.buffer);
    const hasHeader = () => file.readAt(header, this.#at) === HEAD_BYTES;
    if (!hasHeader() || view.getUint32(4, true) !== crc32c(header, 0, 4)) return file.truncate(0);
    this.total = view.getUint32(0, true);
    this.#at = HEAD_BYTES;
    while (hasHeader()) {
      const length = view.getUint32(0, true);
      if (length === 0 || this.size + length > this.total) break;
      const piece = new Uint8Array(length);
      if (file.readAt(piece, this.#at + HEAD_BYTES) < length || view.getUint32(4, true) !== crc32c(piece)) break;
      this.#append(piece);
      this.#at += HEAD_BYTES + length;
    }
    file.truncate(this.#at);
  }

  #write(bytes: Uint8Array): void {
    this.#file?.writeAt(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** If the file cannot be written, the transfer continues in memory and cannot be resumed after a restart. */
  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.close();
      try {
        this.files.remove(`${this.directory}/${this.#name}`);
      } catch {
        // If the file cannot be removed either, its checksums protect the next reader.
      }
    }
  }
}

/** Deletes the files of partial transfers. Throws FileFailed. */
export function removePartials(files: Files, directory: string, which: (name: string) => boolean = () => true): void {
  for (const { name } of files.list(directory)) {
    if (name.endsWith(".partial") && which(name)) files.remove(`${directory}/${name}`);
  }
}

function head(total: number): Uint8Array {
  const bytes = new Uint8Array(HEAD_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, total, true);
  view.setUint32(4, crc32c(bytes, 0, 4), true);
  return bytes;
}

function pieceHead(piece: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(8);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, piece.length, true);
  view.setUint32(4, crc32c(piece), true);
  return bytes;
}
