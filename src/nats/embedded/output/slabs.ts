/** A pool of output buffers. A connection holds buffers only while it has output. */

import { SharedPayloads } from "./shared_payloads.ts";

/** The buffer for a connection with little output. */
export const SMALL_SLAB = 4 * 1024;
/** The usual size of one write. Larger writes are no faster. */
export const LARGE_SLAB = 64 * 1024;

const MAX_SPARE_SMALL = 512;
const MAX_SPARE_LARGE = 64;
/** These spare buffers are never freed, so the large ones take at most this share of the pool. */
const SPARE_SHARE = 1 / 32;

export class Slabs {
  /** The bytes that were allocated since a reader has reset this. */
  allocated = 0;
  readonly payloads = new SharedPayloads();
  readonly #small: Uint8Array[] = [];
  readonly #large: Uint8Array[] = [];
  readonly #usualSpareLarge: number;
  #maxSpareLarge: number;

  /** `pool` is that of the memory budget. */
  constructor(pool = Infinity) {
    this.#maxSpareLarge = this.#usualSpareLarge = Math.min(MAX_SPARE_LARGE, SPARE_SHARE * pool / LARGE_SLAB);
  }

  /** Returns a buffer of at least `size` bytes with arbitrary content. */
  take(size: number): Uint8Array {
    // A shortage is reviewed only after allocations, so these count as such.
    if (size <= SMALL_SLAB && this.payloads.isEnabled) this.allocated += SMALL_SLAB;
    if (size <= SMALL_SLAB) return this.#small.pop() ?? new Uint8Array(SMALL_SLAB);
    if (size <= LARGE_SLAB && this.#large.length > this.#usualSpareLarge) this.allocated += LARGE_SLAB;
    if (size <= LARGE_SLAB) return this.#large.pop() ?? this.#allocate(LARGE_SLAB);
    return this.#allocate(size);
  }

  /** Whether much output waits, so that it must not be held in buffers that are mostly empty. */
  get isShort(): boolean {
    return this.payloads.isEnabled && this.#maxSpareLarge === this.#usualSpareLarge;
  }

  /** Keeps up to `bytes` of further large buffers for reuse, and frees those beyond. */
  keepSpare(bytes: number): void {
    this.#maxSpareLarge = this.#usualSpareLarge + Math.floor(bytes / LARGE_SLAB);
    this.#large.splice(this.#maxSpareLarge);
  }

  #allocate(size: number): Uint8Array {
    this.allocated += size;
    return new Uint8Array(size);
  }

  /** Returns a buffer to the pool. The caller must not use it afterwards. */
  give(slab: Uint8Array): void {
    if (slab.length === SMALL_SLAB && this.#small.length < MAX_SPARE_SMALL) this.#small.push(slab);
    else if (slab.length === LARGE_SLAB && this.#large.length < this.#maxSpareLarge) this.#large.push(slab);
  }
}
