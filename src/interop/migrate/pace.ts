/** A rate limiter. */
import type { Millis } from "../../protocol/units.ts";

/** Unused capacity accumulates for at most this long. */
const CREDIT: Millis = 100;

export class Pace {
  readonly #interval: Millis;
  #due: Millis = -Infinity;

  /** `perSecond`: the rate; 0 is unlimited. */
  constructor(perSecond: number) {
    this.#interval = perSecond === 0 ? 0 : 1_000 / perSecond;
  }

  /** Counts one event. */
  count(now: Millis): void {
    this.#due = Math.max(this.#due, now - CREDIT) + this.#interval;
  }

  /** Returns how long to wait before the next event. */
  waitAt(now: Millis): Millis {
    return Math.max(0, this.#due - now);
  }
}
