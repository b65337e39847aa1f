/**
 * Persists a channel's first sequence, which the slices do not reveal: evicted messages stay in the first slice, and a
 * removed slice looks like a lost one. Only written on cluster nodes, and after an admin command removed messages,
 * which would otherwise reappear after a restart.
 *
 *     .first: 0 u32 version   4 u64 the first sequence that is not evicted   12 u32 CRC of the eight bytes before
 */
import { FileFailed } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { type FileContext, join } from "../context.ts";
import type { FileHandle } from "../disk/mod.ts";
import { VERSION_SIZE } from "../format/mod.ts";

const NAME = ".first";
const SIZE = 12;

export class FirstMarker {
  readonly #handle: FileHandle;
  readonly #directory: string;
  readonly #context: FileContext;
  /** The sequence in the file; `undefined` if there is none. */
  #persisted: Sequence | undefined;
  #isKept: boolean;
  /** A purge's first sequence that could not be written yet. */
  #unwritten: Sequence | undefined;

  constructor(directory: string, context: FileContext) {
    this.#directory = directory;
    this.#handle = context.openFiles.handle(join(directory, NAME));
    this.#context = context;
    this.#isKept = context.options.replicated;
  }

  get exists(): boolean {
    return this.#persisted !== undefined;
  }

  /** `names`: the files in the channel's directory. An existing `.first` is honoured and kept up to date. */
  found(names: ReadonlySet<string>): void {
    this.#isKept ||= names.has(NAME);
  }

  /** Returns the persisted first sequence, or `undefined` if it is unknown. Throws FileFailed. */
  read(): Sequence | undefined {
    const { ports: { files }, checksum } = this.#context;
    if (!this.#isKept || !files.exists(this.#handle.path)) return undefined;
    const bytes = new Uint8Array(SIZE);
    try {
      if (this.#handle.file.readAt(bytes, VERSION_SIZE) < SIZE) return undefined;
    } catch (error) {
      if (error instanceof StoreFailed) return undefined;
      throw error;
    } finally {
      this.#handle.close();
    }
    const view = new DataView(bytes.buffer);
    const isSound = view.getUint32(8, true) === checksum.of(bytes, 0, 8);
    return this.#persisted = isSound ? Number(view.getBigUint64(0, true)) : undefined;
  }

  /**
   * Records a new first sequence; 0 means no messages yet. Write errors are ignored: a stale value only makes recovery
   * keep a few more messages.
   */
  moved(first: Sequence): void {
    if (!this.#context.options.replicated || first === 0 || first === this.#persisted) return;
    try {
      this.#write(first, false);
    } catch (error) {
      if (!isFileError(error)) throw error;
    }
  }

  /**
   * Like {@link moved}, but with an fsync, for an explicit purge that recovery could not otherwise reproduce. The purge has
   * taken effect, so a failure is logged and left to {@link retry}.
   */
  persist(first: Sequence): void {
    // Cluster nodes replay the purge from the Raft log.
    if (this.#context.options.replicated || (first === this.#persisted && this.#unwritten === undefined)) return;
    this.#isKept = true;
    try {
      this.#writeDurably(first);
    } catch (error) {
      this.#failed(first, error);
    }
  }

  /** Writes a purge's first sequence if that has failed before. */
  retry(): void {
    if (this.#unwritten !== undefined) this.persist(this.#unwritten);
  }

  get needsRetry(): boolean {
    return this.#unwritten !== undefined;
  }

  /** As {@link retry}, but throws FileFailed. */
  finish(): void {
    if (this.#unwritten !== undefined) this.#writeDurably(this.#unwritten);
  }

  #writeDurably(first: Sequence): void {
    try {
      this.#write(first, true);
    } catch (error) {
      // A purge may use the reserve.
      const isFull = error instanceof FileFailed && error.code === "full";
      if (!isFull || !this.#context.reserve.makeFree(SIZE)) throw error;
      this.#write(first, true);
    }
    this.#context.directories.keep(this.#directory);
    this.#unwritten = undefined;
  }

  #failed(first: Sequence, error: unknown): void {
    if (!isFileError(error)) throw error;
    if (this.#unwritten === undefined) {
      this.#context.ports.log.error(
        `Cannot record in "${this.#handle.path}" that the messages before ${first} were removed; until a retry succeeds, ` +
          `a restart may bring them back: ${error.message}`,
      );
    }
    this.#unwritten = first;
  }

  /** Persists `first` before the slices below it are removed; durably if syncing is enabled. Throws FileFailed. */
  dropIfRedundant(first: Sequence): void {
    const { options: { sync } } = this.#context;
    if (!this.#isKept || this.#persisted === undefined) return;
    const floor = Math.max(first, this.#unwritten ?? this.#persisted);
    try {
      this.#write(floor, sync);
    } catch (error) {
      if (!isFileError(error)) throw error;
      // Without the file, recovery does not report the removed slices as lost.
      this.forget();
      if (!this.#context.options.replicated) this.#failed(floor, error);
    }
  }

  /** Removes the file, so that the first sequence is unknown. Throws FileFailed. */
  forget(): void {
    if (!this.#isKept) return;
    this.close();
    this.#persisted = this.#unwritten = undefined;
    this.#context.ports.files.remove(this.#handle.path);
  }

  close(): void {
    this.#handle.close();
  }

  #write(first: Sequence, durably: boolean): void {
    const bytes = new Uint8Array(SIZE);
    const view = new DataView(bytes.buffer);
    view.setBigUint64(0, BigInt(first), true);
    view.setUint32(8, this.#context.checksum.of(bytes, 0, 8), true);
    if (this.#persisted === undefined) this.#context.openFiles.create(this.#handle.path, durably, bytes);
    else {
      this.#handle.file.writeAt(bytes, VERSION_SIZE);
      if (durably) this.#handle.syncNow();
    }
    this.#persisted = first;
  }
}

/** Whether the error is an I/O failure or a corrupt file. */
export function isFileError(error: unknown): error is FileFailed | StoreFailed {
  return error instanceof FileFailed || error instanceof StoreFailed;
}
