/** A rate that is not exceeded: how long to wait before something more is done. */
import type { Millis } from "../protocol/units.ts";

/** What was not used up meanwhile may be made up for, up to this time's worth. */
const CREDIT: Millis = 100;

export class Pace {
  readonly #interval: Millis;
  #due: Millis = -Infinity;

  /** `perSecond`: how many; 0 is without limit. */
  constructor(perSecond: number) {
    this.#interval = perSecond === 0 ? 0 : 1_000 / perSecond;
  }

  /** One more is done. */
  count(now: Millis): void {
    this.#due = Math.max(this.#due, now - CREDIT) + this.#interval;
  }

  /** How long to wait before the next one; 0: not at all. */
  waitAt(now: Millis): Millis {
    return Math.max(0, this.#due - now);
  }
}
