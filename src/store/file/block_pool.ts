/**
 * The buffers of flushed message blocks, for reuse by any channel. A new buffer has to be zeroed, and V8 runs a full
 * collection after every few tens of megabytes of them.
 */

export class BlockPool {
  readonly #maxBytes: number;
  #buffers: Uint8Array[] = [];
  #bytes = 0;
  #isUsed = false;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Returns a buffer of at least `size` bytes, and at most twice that. Its contents are arbitrary. */
  take(size: number): Uint8Array {
    this.#isUsed = true;
    const at = this.#buffers.findLastIndex(({ length }) => length >= size && length <= 2 * size);
    // Rounded up, so that it also fits the next message of about this size.
    if (at < 0) return new Uint8Array(Math.ceil(size / 4096) * 4096);
    const buffer = this.#buffers.splice(at, 1)[0]!;
    this.#bytes -= buffer.length;
    return buffer;
  }

  /** The caller must hold no view of `buffer`. The oldest buffers make room for it. */
  give(buffer: Uint8Array): void {
    if (buffer.length > this.#maxBytes) return;
    this.#buffers.push(buffer);
    this.#bytes += buffer.length;
    while (this.#bytes > this.#maxBytes) this.#bytes -= this.#buffers.shift()!.length;
  }

  /** Frees the buffers if none was asked for since the last call. Called about once per second. */
  maintain(): void {
    if (!this.#isUsed) {
      this.#buffers = [];
      this.#bytes = 0;
    }
    this.#isUsed = false;
  }
}
