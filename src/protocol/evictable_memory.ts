/**
 * One limit for memory that can be given up without a loss of data, such as caches and copies of recent requests. Every
 * account has some of these, so a limit for each does not bound their sum.
 *
 * Invariants:
 * - After {@link EvictableMemory.trim}, the total is within the limit.
 * - Only the largest holder is evicted from, so a flood of one kind or account does not displace a quiet one.
 */
import { assert } from "./assert.ts";
import { type BufferMemory, fixedBuffer } from "./memory_buffers.ts";

export interface Evictable {
  /** Drops its oldest part, and reports its new size. Another holder's growth can cause this call. */
  evictOldest(): void;
}

export class EvictableMemory {
  readonly #memory: BufferMemory;
  /** The bytes of each holder that has any. */
  readonly #held = new Map<Evictable, number>();

  constructor(memory: BufferMemory = fixedBuffer(Infinity)) {
    this.#memory = memory;
  }

  get limit(): number {
    return this.#memory.limit;
  }

  get total(): number {
    return this.#memory.bytes;
  }

  /** Records what the holder has now, in whole bytes. */
  set(holder: Evictable, bytes: number): void {
    this.#memory.add(bytes - (this.#held.get(holder) ?? 0));
    if (bytes === 0) this.#held.delete(holder);
    else this.#held.set(holder, bytes);
  }

  /** A holder calls this before it grows. */
  trim(): void {
    for (const limit = this.#memory.limit; this.#memory.bytes > limit;) {
      const before = this.#memory.bytes;
      this.#largest()?.evictOldest();
      assert(this.#memory.bytes < before, "an eviction frees memory");
    }
  }

  #largest(): Evictable | undefined {
    let largest: Evictable | undefined, most = 0;
    this.#held.forEach((bytes, holder) => {
      if (bytes > most) [largest, most] = [holder, bytes];
    });
    return largest;
  }
}
