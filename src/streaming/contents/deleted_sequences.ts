/** The sequences of a channel-backed stream's messages that were deleted one by one. */
import type { Sequence } from "../../protocol/units.ts";

export class DeletedSequences {
  readonly #sorted: Sequence[] = [];

  get size(): number {
    return this.#sorted.length;
  }

  /** All of them in ascending order. Valid until the next change. */
  get sorted(): readonly Sequence[] {
    return this.#sorted;
  }

  has(sequence: Sequence): boolean {
    return this.#sorted.length > 0 && this.#sorted[this.#countBefore(sequence)] === sequence;
  }

  add(sequence: Sequence): void {
    const place = this.#countBefore(sequence);
    if (this.#sorted[place] !== sequence) this.#sorted.splice(place, 0, sequence);
  }

  /** Removes and returns those below `sequence`. */
  takeBefore(sequence: Sequence): Sequence[] {
    return this.#sorted.splice(0, this.#countBefore(sequence));
  }

  /** Returns those from `from` up to, not including, `to`. */
  between(from: Sequence, to: Sequence): Sequence[] {
    return this.#sorted.slice(this.#countBefore(from), this.#countBefore(to));
  }

  /** Returns how many are at or after `sequence`. */
  countFrom(sequence: Sequence): number {
    return this.#sorted.length - this.#countBefore(sequence);
  }

  #countBefore(sequence: Sequence): number {
    const sorted = this.#sorted;
    let low = 0;
    let high = sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (sorted[middle]! < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
