/** The wall clock with digits below a millisecond, which `Date.now` lacks. */
import type { Millis } from "../protocol/units.ts";

/** How far this clock may run ahead of the system's before it is corrected, in milliseconds. */
const tolerance = 2;

/** Combines a wall clock of whole milliseconds with a finer monotonic clock. */
export class WallTime {
  readonly #coarse: () => Millis;
  readonly #fine: () => Millis;
  #offset: Millis;

  constructor(coarse: () => Millis, fine: () => Millis) {
    this.#coarse = coarse;
    this.#fine = fine;
    this.#offset = coarse() - fine();
  }

  /** Milliseconds since 1970 UTC, with a fraction. Never goes back unless the wall clock is set back. */
  now(): Millis {
    const coarse = this.#coarse();
    const fine = this.#fine();
    // The coarse clock truncates, so it is never ahead of the true time, and an estimate below it is late. Each reading
    // just after a millisecond boundary improves the estimate.
    let drift = coarse - (fine + this.#offset);
    // The coarse clock is far behind if it was set back, or if the process slept between the two readings. A second
    // reading is still behind only in the first case.
    if (drift < -1 - tolerance) drift = this.#coarse() - (fine + this.#offset);
    if (drift > 0 || drift < -1 - tolerance) this.#offset += drift;
    return fine + this.#offset;
  }
}

const system = new WallTime(() => Date.now(), () => performance.now());

/** The system's wall time, see {@link WallTime.now}. */
export function wallTime(): Millis {
  return system.now();
}
