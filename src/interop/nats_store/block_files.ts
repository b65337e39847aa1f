/** Finds a stream's blocks and indexes, and decrypts and decompresses them. */
import { areEqual } from "../../protocol/bytes/bytes.ts";
import { decompressBlock } from "./block.ts";
import { CHECKSUM_SIZE, checksumOf } from "./checksum.ts";
import { FileKey, type Secret } from "./encryption.ts";
import { CorruptFile } from "./fields.ts";
import { readBlockIndex, readStreamIndex, type StreamIndex } from "./indexes.ts";
import type { StreamFolder } from "./stream_folder.ts";

/** A purge prepares the stream's next block here, and then swaps this directory with `msgs`. */
const AFTER_PURGE = "__new_msgs__";
const BUFFER_STEP = 64 * 1024;

/** The memory for one block at a time. Reusing it keeps garbage from piling up while gigabytes are read. */
export class BlockBuffers {
  readonly stored = reusedBuffer();
  readonly plain = reusedBuffer();
}

function reusedBuffer(): (size: number) => Uint8Array {
  let buffer = new Uint8Array(0);
  return (size) => {
    if (size > buffer.length) buffer = new Uint8Array(Math.ceil(size * 1.05 / BUFFER_STEP) * BUFFER_STEP);
    return buffer.subarray(0, size);
  };
}

export class BlockFiles {
  /** Ascending. */
  readonly numbers: readonly number[];
  /** The blocks of which only an `N.idx` is left. */
  readonly orphans: readonly number[];
  readonly #folder: StreamFolder;
  readonly #directory: string;

  constructor(folder: StreamFolder, readonly stream: string, readonly secret: Secret | undefined) {
    const prepared = folder.list(AFTER_PURGE);
    const isPurged = prepared.some((name) => name.endsWith(".blk"));
    this.#folder = folder;
    this.#directory = isPurged ? AFTER_PURGE : "msgs";
    const names = folder.list(this.#directory);
    const numbersOf = (extension: string) =>
      names.filter((name) => /^(0|[1-9]\d{0,9})\.\w+$/.test(name) && name.endsWith(extension))
        .map((name) => parseInt(name, 10)).sort((a, b) => a - b);
    const blocks = new Set(numbersOf(".blk"));
    // The purge moves the key of the new, empty block before the block itself.
    this.numbers = [...blocks].filter((number) => isPurged || !prepared.includes(`${number}.key`));
    this.orphans = numbersOf(".idx").filter((number) => !blocks.has(number));
  }

  pathOf(number: number, extension = "blk"): string {
    return `${this.#directory}/${number}.${extension}`;
  }

  /** Returns the plain block, which is valid until `buffers` is used again. Throws CorruptFile. */
  block(number: number, buffers: BlockBuffers): Uint8Array {
    const bytes = this.#folder.read(this.pathOf(number), buffers.stored);
    if (bytes === undefined) throw new CorruptFile("it has disappeared");
    const key = bytes.length === 0 ? undefined : this.#keyOf(number);
    if (key === undefined) return decompressBlock(bytes, buffers.plain);
    // The folder may have returned memory of its own, which must not change.
    const own = buffers.stored(bytes.length);
    if (own.buffer !== bytes.buffer) own.set(bytes);
    key.decryptBlock(own);
    return decompressBlock(own, buffers.plain);
  }

  /** Returns `undefined` if there is no such index. Throws CorruptFile. */
  blockIndex(number: number): ReturnType<typeof readBlockIndex> | undefined {
    const bytes = this.#folder.read(this.pathOf(number, "idx"));
    if (bytes === undefined || bytes.length === 0) return undefined;
    return readBlockIndex(this.#keyOf(number)?.openBlockIndex(bytes) ?? bytes);
  }

  /** Returns `undefined` if there is no such index. `key`: the stream's. Throws CorruptFile. */
  streamIndex(key: FileKey | undefined): StreamIndex | undefined {
    const bytes = this.#folder.read(`${this.#directory}/index.db`);
    if (bytes === undefined) return undefined;
    const content = bytes.subarray(0, Math.max(0, bytes.length - CHECKSUM_SIZE));
    if (!areEqual(checksumOf(this.stream, content), bytes.subarray(content.length))) {
      throw new CorruptFile("its checksum is wrong");
    }
    return readStreamIndex(key?.open(content) ?? content);
  }

  #keyOf(number: number): FileKey | undefined {
    const keyFile = this.#folder.read(this.pathOf(number, "key"));
    return keyFile && new FileKey(keyFile, `${this.stream}:${number}`, this.secret);
  }
}
