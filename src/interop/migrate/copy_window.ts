/** The send window of a copy. A stream stores message n only after n-1, so an ack also covers all lower sequences. */
import type { Sequence } from "../../protocol/units.ts";

const MOST_MESSAGES = 512;
const MOST_BYTES = 1024 * 1024;

export class CopyWindow {
  /** The highest acknowledged sequence. */
  stored: Sequence;
  /** The highest sent sequence. */
  #sent: Sequence;
  /** The sizes of the messages from `stored + 1` to `#sent`; `undefined` for a gap filler. */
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

  /** Records that the next message was sent. A gap filler has no size. */
  sent(size: number | undefined): void {
    this.#sent++;
    this.#sizes.push(size);
    this.#bytes += size ?? 0;
  }

  /** Records an ack up to `sequence`, and returns the number of newly acknowledged messages. */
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
