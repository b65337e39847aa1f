/** Keeps client connections from using up the descriptors that the store and the cluster need. */
import type { Millis } from "../../protocol/units.ts";

/** A quarter of the limit is reserved, up to this many descriptors. */
const RESERVE_MAX = 128;
/** A count is used this long at most, because files and other connections change it too. */
const COUNT_LIFETIME: Millis = 100;

export class DescriptorReserve {
  readonly #count: () => { readonly open: number; readonly max: number };
  readonly #now: () => Millis;
  /** How many connections may be admitted before the next count. */
  #allowance = 0;
  #countedAt: Millis = -Infinity;

  /** `count` returns zeros for what is unknown. */
  constructor(count: () => { readonly open: number; readonly max: number }, now: () => Millis) {
    this.#count = count;
    this.#now = now;
  }

  /** Whether a connection that was just accepted may stay. */
  admits(): boolean {
    if (this.#allowance <= 0 || this.#now() >= this.#countedAt + COUNT_LIFETIME) {
      const { open, max } = this.#count();
      const spare = open === 0 || max === 0 ? Infinity : max - open - Math.min(RESERVE_MAX, Math.floor(max / 4));
      this.#allowance = Math.ceil(spare / 2);
      this.#countedAt = this.#now();
    }
    return this.#allowance-- > 0;
  }
}
