/**
 * Persists a range of messages that every node has lost, while earlier and later ones remain. Without it, a gap between
 * two slices looks like a local loss that peers could repair. Only one gap is recorded: a new gap evicts the messages
 * before the old one. Only written on cluster nodes.
 *
 *     .gap: 0 u32 version   4 u64 first lost sequence   12 u64 last lost sequence   20 u32 CRC of the 16 bytes before
 */
import { StoreFailed } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { type FileContext, join } from "../context.ts";
import { VERSION_SIZE } from "../format/mod.ts";
import { isFileError } from "./first_marker.ts";

const NAME = ".gap";
const SIZE = 20;

/** Lost sequences. */
export interface Gap {
  readonly from: Sequence;
  readonly to: Sequence;
}

export class GapMarker {
  readonly #path: string;
  readonly #directory: string;
  readonly #context: FileContext;
  #gap: Gap | undefined;

  constructor(directory: string, context: FileContext) {
    this.#path = join(directory, NAME);
    this.#directory = directory;
    this.#context = context;
  }

  /** The gap that was last read or written. */
  get gap(): Gap | undefined {
    return this.#gap;
  }

  /** Reads the file. An invalid one counts as absent. Throws FileFailed. */
  read(): Gap | undefined {
    const { options: { replicated }, ports: { files }, checksum, openFiles } = this.#context;
    if (!replicated || !files.exists(this.#path)) return undefined;
    const bytes = new Uint8Array(SIZE);
    const handle = openFiles.handle(this.#path);
    try {
      if (handle.file.readAt(bytes, VERSION_SIZE) < SIZE) return undefined;
    } catch (error) {
      if (error instanceof StoreFailed) return undefined;
      throw error;
    } finally {
      handle.close();
    }
    const view = new DataView(bytes.buffer);
    if (view.getUint32(16, true) !== checksum.of(bytes, 0, 16)) return undefined;
    return this.#gap = { from: Number(view.getBigUint64(0, true)), to: Number(view.getBigUint64(8, true)) };
  }

  /** Returns the highest assigned sequence, given the last stored one: the end of a gap that directly follows it. */
  endAfter(last: Sequence): Sequence {
    const gap = this.read();
    return gap !== undefined && gap.from <= last + 1 ? Math.max(last, gap.to) : last;
  }

  /** Replaces the recorded gap. Durable on return. Throws FileFailed. */
  write(gap: Gap): void {
    const { options: { replicated }, ports: { files }, checksum, openFiles } = this.#context;
    this.#gap = gap;
    if (!replicated) return;
    const bytes = new Uint8Array(SIZE);
    const view = new DataView(bytes.buffer);
    view.setBigUint64(0, BigInt(gap.from), true);
    view.setBigUint64(8, BigInt(gap.to), true);
    view.setUint32(16, checksum.of(bytes, 0, 16), true);
    openFiles.create(this.#path, true, bytes);
    files.syncDirectory(this.#directory);
  }

  /**
   * Records a gap that follows the evicted message `last`, if a slice still holds one. That slice stays on disk until a
   * later one is flushed, so recovery can find both.
   */
  writeAfterEvicted(last: Sequence | undefined, to: Sequence): void {
    try {
      if (last !== undefined && last < to) this.write({ from: last + 1, to });
    } catch (error) {
      // Without the file, recovery takes the gap for corruption and gets the later messages from the cluster.
      if (!isFileError(error)) throw error;
    }
  }

  /** Trims the gap after the log was truncated to `last`. Throws FileFailed. */
  cut(last: Sequence): void {
    if (this.#gap === undefined || this.#gap.to <= last) return;
    if (this.#gap.from <= last) return this.write({ from: this.#gap.from, to: last });
    this.#gap = undefined;
    if (this.#context.options.replicated) this.#context.ports.files.remove(this.#path);
  }
}
