/** A timeout that adapts to a slow line or CPU, for an exchange whose late reply is of no use. Pure. */
import type { Millis } from "./units.ts";

/** One slow exchange among many quick ones must not time out every time. */
const DECAY = 0.95;

export class GrowingTimeout {
  readonly #least: Millis;
  readonly #most: Millis;
  #value: Millis;

  constructor(least: Millis, most: Millis) {
    this.#value = this.#least = least;
    this.#most = most;
  }

  get value(): Millis {
    return this.#value;
  }

  /** Records how long an exchange has taken, until its reply or its timeout. The next one may take twice as long. */
  took(duration: Millis): void {
    this.#value = Math.min(this.#most, Math.max(this.#least, 2 * duration, DECAY * this.#value));
  }
}
