/** The plain bytes of an archive that arrives in chunks of an S2 stream. It buffers only what its reader asks for. */
import { CHUNK_HEADER_SIZE, chunkSize, CorruptStream, decodeChunk } from "../../protocol/bytes/s2_stream.ts";
import type { Offset } from "../../protocol/units.ts";

/** The archive is incomplete, corrupt or of an unknown format. */
export class BadArchive extends Error {
  override readonly name = "BadArchive";
}

/** Returns the next chunk, or `undefined` at the end. */
export type ChunkSource = () => Promise<Uint8Array | undefined>;

/** A queue of bytes, `bytes[start, end)`. */
class ByteQueue {
  bytes = new Uint8Array(0);
  start: Offset = 0;
  end: Offset = 0;

  get length(): number {
    return this.end - this.start;
  }

  /** Invalidates earlier views. `wanted`: the length that the queue is expected to reach. */
  push(more: Uint8Array, wanted = 0): void {
    const needed = this.length + more.length;
    if (this.end + more.length > this.bytes.length) {
      if (needed <= this.bytes.length) this.bytes.copyWithin(0, this.start, this.end);
      else {
        // A length that the archive merely claims allocates nothing.
        const larger = new Uint8Array(Math.min(4 * needed, Math.max(needed, wanted) + 2 * more.length));
        larger.set(this.bytes.subarray(this.start, this.end));
        this.bytes = larger;
      }
      this.end -= this.start;
      this.start = 0;
    }
    this.bytes.set(more, this.end);
    this.end += more.length;
  }

  take(length: number): Uint8Array {
    return this.bytes.subarray(this.start, this.start += length);
  }
}

export class ArchiveInput {
  readonly #source: ChunkSource;
  readonly #encoded = new ByteQueue();
  readonly #plain = new ByteQueue();
  #isEnded = false;

  constructor(source: ChunkSource) {
    this.#source = source;
  }

  /** The bytes that {@link take} can return without waiting. */
  get available(): number {
    return this.#plain.length;
  }

  /** Makes `length` bytes available, or as many as are left. Invalidates earlier views. Rejects with BadArchive. */
  async fill(length: number): Promise<void> {
    try {
      while (this.#plain.length < length && await this.#receive(CHUNK_HEADER_SIZE)) {
        const size = chunkSize(this.#encoded.bytes, this.#encoded.start);
        if (!await this.#receive(size)) break;
        this.#plain.push(decodeChunk(this.#encoded.take(size)), length);
      }
    } catch (error) {
      if (!(error instanceof CorruptStream)) throw error;
      throw new BadArchive(`the archive is no valid S2 stream: ${error.message}`, { cause: error });
    }
  }

  /** Returns the available bytes without consuming them. */
  peek(): Uint8Array {
    return this.#plain.bytes.subarray(this.#plain.start, this.#plain.end);
  }

  /** Throws BadArchive if fewer bytes are available. */
  take(length: number): Uint8Array {
    if (length > this.available) throw new BadArchive("the archive is incomplete");
    return this.#plain.take(length);
  }

  async read(length: number): Promise<Uint8Array> {
    await this.fill(length);
    return this.take(length);
  }

  /** Discards `length` bytes in bounded memory. */
  async skip(length: number): Promise<void> {
    for (let left = length; left > 0;) {
      await this.fill(1);
      left -= this.take(Math.max(1, Math.min(left, this.available))).length;
    }
  }

  /** Waits for the end of the chunks. */
  async skipRest(): Promise<void> {
    while (!this.#isEnded) this.#isEnded = await this.#source() === undefined;
  }

  async #receive(length: number): Promise<boolean> {
    while (this.#encoded.length < length && !this.#isEnded) {
      const chunk = await this.#source();
      if (chunk === undefined) this.#isEnded = true;
      else this.#encoded.push(chunk, length);
    }
    return this.#encoded.length >= length;
  }
}
