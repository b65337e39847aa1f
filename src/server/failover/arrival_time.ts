/** The arrival time of requests. Those of one read share it, because reading the clock costs as much as buffering one. */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

const RESOLVED = Promise.resolve();

export class ArrivalTime {
  readonly #clock: Pick<Clock, "now">;
  #now: Millis = 0;
  #isCurrent = false;
  readonly #expire = () => void (this.#isCurrent = false);

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** The time of the first call in the code that is running synchronously. */
  get now(): Millis {
    if (this.#isCurrent) return this.#now;
    this.#isCurrent = true;
    void RESOLVED.then(this.#expire);
    return this.#now = this.#clock.now();
  }
}
