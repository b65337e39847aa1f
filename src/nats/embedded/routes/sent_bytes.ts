/** The bytes that were sent to a peer and are not confirmed yet. Positions count from the start of the stream. */
import { copyBytes } from "../../../protocol/bytes/bytes.ts";
import type { Slabs } from "../output/mod.ts";

/** This exceeds the socket buffers of one connection. */
const MAX_KEPT = 32 * 1024 * 1024;

interface Piece {
  readonly slab: Uint8Array;
  readonly start: number;
  length: number;
}

export class SentBytes {
  /** The position after the last byte written. */
  end = 0;
  readonly #slabs: Slabs;
  readonly #pieces: Piece[] = [];

  constructor(slabs: Slabs) {
    this.#slabs = slabs;
  }

  /** The first position that is still kept. */
  get start(): number {
    return this.#pieces[0]?.start ?? this.end;
  }

  add(bytes: Uint8Array): void {
    let last = this.#pieces.at(-1);
    if (last === undefined || last.length + bytes.length > last.slab.length) {
      last = { slab: this.#slabs.take(bytes.length), start: this.end, length: 0 };
      this.#pieces.push(last);
    }
    last.length = copyBytes(bytes, 0, bytes.length, last.slab, last.length);
    this.end += bytes.length;
  }

  /** Returns some of the bytes from `place` on, or `undefined` if there are none. */
  from(place: number): Uint8Array | undefined {
    if (place >= this.end) return undefined;
    const { slab, start, length } = this.#pieces.findLast((piece) => piece.start <= place)!;
    return slab.subarray(place - start, length);
  }

  /** Discards the bytes before `place`. */
  forget(place: number): void {
    while (this.#pieces.length > 0 && this.#firstEnd() <= place) this.#drop();
  }

  /** Discards the oldest bytes before `place` if too many are kept. */
  limit(place: number): void {
    while (this.end - this.start > MAX_KEPT && this.#firstEnd() <= place) this.#drop();
  }

  #firstEnd(): number {
    const { start, length } = this.#pieces[0]!;
    return start + length;
  }

  #drop(): void {
    this.#slabs.give(this.#pieces.shift()!.slab);
  }
}
