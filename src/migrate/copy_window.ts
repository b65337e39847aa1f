/**
 * How far a copy is: which messages are on their way, and whether more may be sent. A stream stores message n only behind
 * n-1; so the highest number that it has confirmed tells that all below are stored as well.
 */
import type { Sequence } from "../protocol/units.ts";

const MOST_MESSAGES = 512;
const MOST_BYTES = 1024 * 1024;

export class CopyWindow {
  /** The newest message that is stored for certain. */
  stored: Sequence;
  /** The newest one sent. */
  #sent: Sequence;
  /** Sizes of what is under `stored + 1` to `#sent`; `undefined` for what takes the place of a missing message. */
  readonly #sizes: (number | undefined)[] = [];
  #bytes = 0;

  constructor(last: Sequence) {
    this.stored = this.#sent = last;
  }

  /** The sequence to be sent next. */
  get next(): Sequence {
    return this.#sent + 1;
  }

  get isEmpty(): boolean {
    return this.#sizes.length === 0;
  }

  get hasCapacity(): boolean {
    return this.isEmpty || (this.#sizes.length < MOST_MESSAGES && this.#bytes < MOST_BYTES);
  }

  /** The next message is on its way, or what takes its place: that has no size. */
  sent(size: number | undefined): void {
    this.#sent++;
    this.#sizes.push(size);
    this.#bytes += size ?? 0;
  }

  /** The stream has stored up to `sequence`, which was sent; answers how many messages that are besides those known before. */
  confirm(sequence: Sequence): number {
    let count = 0;
    for (; this.stored < Math.min(sequence, this.#sent); this.stored++) {
      const size = this.#sizes.shift();
      if (size === undefined) continue;
      this.#bytes -= size;
      count++;
    }
    return count;
  }
}
