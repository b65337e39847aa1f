/** A connection's read buffer, which grows and shrinks with the traffic. */

const SMALL: number = 1024;
const LARGE: number = 64 * 1024;
/** While it is frugal, a buffer grows beyond this size only for a frame that needs it. */
const MEDIUM: number = 16 * 1024;
/** A large buffer is released after this many consecutive small reads. */
const SMALL_READS = 8;

export interface BufferSizes {
  /** The size of a new buffer, if that is below {@link smallest}. */
  readonly first?: number;
  /** The size to which a buffer shrinks. */
  readonly smallest: number;
  /** A buffer above this size is released whenever it is empty. */
  readonly kept: number;
  /** Whether a large frame needs a reservation. */
  readonly isReserved: boolean;
}

/** For client connections, which are many and often idle. */
export const CLIENT_BUFFERS: BufferSizes = { smallest: SMALL, kept: LARGE, isReserved: true };
export const LEAF_BUFFERS: BufferSizes = { first: SMALL, smallest: LARGE, kept: LARGE, isReserved: true };
/** Routes are few, and carry the cluster's own traffic, which must not wait for clients. */
export const ROUTE_BUFFERS: BufferSizes = { first: SMALL, smallest: LARGE, kept: 16 * LARGE, isReserved: false };

/** The memory of the last large frame, until it is collected. Clearing new memory for each costs as much as a copy. */
let spare: WeakRef<ArrayBufferLike> | undefined;

/** The content is arbitrary. */
function allocate(size: number): Uint8Array {
  const memory = size > LARGE ? spare?.deref() : undefined;
  if (memory === undefined || memory.byteLength < size || memory.byteLength >= 2 * size) return new Uint8Array(size);
  spare = undefined;
  return new Uint8Array(memory, 0, size);
}

export class ReadBuffer {
  bytes: Uint8Array;
  /** The bytes that are not consumed yet. */
  filled = 0;
  isFrugal = false;
  readonly #sizes: BufferSizes;
  #smallReads = 0;
  /** Size of the largest buffer that a message has filled here. */
  #largest = 0;
  /** The buffer to return to after a large frame. */
  #outgrown: Uint8Array | undefined;

  constructor(sizes: BufferSizes) {
    this.#sizes = sizes;
    this.bytes = new Uint8Array(sizes.first ?? sizes.smallest);
  }

  /** Where the next bytes go. */
  get free(): Uint8Array {
    return this.filled === 0 ? this.bytes : this.bytes.subarray(this.filled);
  }

  get isFull(): boolean {
    return this.filled === this.bytes.length;
  }

  /** Returns how much of the frame after `used` the buffer must hold next, if it grows only with what has arrived. */
  nextStep(used: number, wanted: number): number {
    const { length } = this.bytes;
    return Math.min(wanted, this.filled - used < length ? length : 2 * length);
  }

  /** The memory that the incomplete frame after `used` needs, if that exceeds `allowed`, otherwise 0. See {@link consume}. */
  neededAfter(used: number, wanted: number, allowed: number = LARGE): number {
    const { length } = this.bytes;
    const size = Math.max(wanted, length, this.isFull ? Math.min(2 * length, this.#grownMax) : 0);
    return used < this.filled && size > allowed ? size : 0;
  }

  /**
   * Discards the first `used` bytes and resizes the buffer. `count` is the size of the last read, and `wanted` that of
   * the incomplete frame. The buffer grows with the bytes that arrive, and takes a large announced size at once only if
   * that `isReserved` and begun, or the peer has sent a message that large before.
   */
  consume(used: number, count: number, wanted: number, isReserved: boolean): void {
    const wasFull = this.isFull;
    if (used > 0 && used < this.filled) this.bytes.copyWithin(0, used, this.filled);
    this.filled -= used;
    this.#smallReads = count < SMALL ? this.#smallReads + 1 : 0;
    const isCredible = wanted <= this.#largest || (isReserved && this.filled >= LARGE / 4);
    const isAtOnce = isCredible && wanted > Math.max(LARGE, this.bytes.length);
    const size = isAtOnce ? wanted : this.#fitting(wasFull, wanted);
    if (size === this.bytes.length) return;
    const fitting = this.#outgrown?.length === size ? this.#outgrown : allocate(size);
    if (size <= LARGE) this.#outgrown = undefined;
    else if (this.bytes.length <= LARGE) this.#outgrown = this.bytes;
    fitting.set(this.bytes.subarray(0, this.filled));
    if (this.bytes.length > Math.max(size, LARGE)) spare = new WeakRef(this.bytes.buffer);
    this.bytes = fitting;
  }

  /** Returns to the smallest size, unless a frame is incomplete. */
  shrink(): void {
    if (this.filled > 0 || this.bytes.length <= this.#sizes.smallest) return;
    this.bytes = new Uint8Array(this.#sizes.smallest);
    this.#outgrown = undefined;
  }

  get #grownMax(): number {
    return this.isFrugal ? MEDIUM : LARGE;
  }

  #fitting(wasFull: boolean, wanted: number): number {
    const { filled, bytes: { length: size } } = this;
    const { smallest, kept } = this.#sizes;
    if (filled === size) return wanted > size ? Math.min(2 * size, wanted) : 2 * size;
    if (wasFull && size < this.#grownMax) return 2 * size;
    if (filled === 0 && this.#smallReads > SMALL_READS) return Math.min(size, smallest);
    if (filled > 0 || size <= kept) return size;
    this.#largest = size;
    return Math.max(smallest, this.#outgrown?.length ?? 0);
  }
}
