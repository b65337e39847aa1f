/**
 * The file with a summary derived from a channel's messages. It is named like an index without a slice, so that every
 * release removes it together with the slices.
 *
 *     msgs.summary.idx: 0 u32 version   4 pieces, each: 0 u32 length   4 u32 CRC of the bytes   8 bytes
 */
import type { MessageSummary } from "../../../ports/store.ts";
import type { Offset } from "../../../protocol/units.ts";
import { type FileContext, join } from "../context.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { isFileError } from "./first_marker.ts";

const NAME = "msgs.summary.idx";
const HEAD_SIZE = 8;

export class SummaryFile implements MessageSummary {
  readonly #directory: string;
  readonly #path: string;
  readonly #context: FileContext;
  /** `undefined` until checked. */
  #isThere: boolean | undefined;

  constructor(directory: string, context: FileContext) {
    this.#directory = directory;
    this.#path = join(directory, NAME);
    this.#context = context;
  }

  write(pieces: Iterable<Uint8Array>): void {
    const { openFiles, checksum, options, ports: { log } } = this.#context;
    const handle = openFiles.handle(this.#path);
    try {
      handle.begin();
      let at: Offset = VERSION_SIZE;
      for (const bytes of pieces) {
        const head = Uint32Array.of(bytes.length, checksum.of(bytes, 0, bytes.length));
        handle.file.writeAt(new Uint8Array(head.buffer), at);
        handle.file.writeAt(bytes, at + HEAD_SIZE);
        at += HEAD_SIZE + bytes.length;
      }
      if (options.sync) handle.syncNow();
      handle.finish();
      this.#isThere = true;
    } catch (error) {
      if (!isFileError(error)) throw error;
      log.notice(`${this.#path} cannot be written, so that the next start takes longer: ${error.message}`);
      this.remove();
    } finally {
      handle.discard();
    }
  }

  *read(fits?: (bytes: number) => boolean): Iterable<Uint8Array> {
    const { openFiles, checksum, ports: { files } } = this.#context;
    this.#isThere = files.exists(this.#path);
    if (!this.#isThere) return;
    const handle = openFiles.handle(this.#path);
    const head = new Uint32Array(2);
    try {
      if (fits?.(handle.file.size()) === false) return;
      for (let at: Offset = VERSION_SIZE; handle.file.readAt(new Uint8Array(head.buffer), at) === HEAD_SIZE;) {
        const [length, sum] = head as unknown as [number, number];
        at += HEAD_SIZE;
        if (at + length > handle.file.size()) return;
        const bytes = new Uint8Array(length);
        if (handle.file.readAt(bytes, at) < length || checksum.of(bytes, 0, length) !== sum) return;
        yield bytes;
        at += length;
      }
    } catch (error) {
      if (!isFileError(error)) throw error;
    } finally {
      handle.close();
    }
  }

  /** Throws FileFailed. */
  remove(): void {
    const { options, ports: { files } } = this.#context;
    if (this.#isThere === false) return;
    if (this.#isThere === undefined && !files.exists(this.#path)) return void (this.#isThere = false);
    files.remove(this.#path);
    // A stale summary must not reappear after the messages have changed.
    if (options.sync) files.syncDirectory(this.#directory);
    this.#isThere = false;
  }
}
