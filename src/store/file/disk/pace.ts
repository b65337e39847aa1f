/**
 * Yields to the event loop while thousands of files are created, written or removed. Each system call blocks the thread
 * briefly, and together they would block it for seconds.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Awaitable, Millis } from "../../../protocol/units.ts";

/** After this much file work, further work waits for the next event loop turn. */
const TURN_TIME: Millis = 5;

export class Pace {
  readonly #clock: Clock;
  /** Time spent since the last yield. */
  #spent: Millis = 0;
  /** A FIFO queue whose head is at `#next`. */
  #waiting: (() => void)[] = [];
  #next = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Runs `work` immediately if the turn's time budget allows it, otherwise queues it for a later turn. */
  run<T>(work: () => T): Awaitable<T> {
    if (this.#waiting.length === 0 && this.#spent < TURN_TIME) return this.#timed(work);
    if (this.#waiting.length === 0) this.#clock.soon(() => this.#goOn());
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        try {
          resolve(this.#timed(work));
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #timed<T>(work: () => T): T {
    const began = this.#clock.now();
    try {
      return work();
    } finally {
      this.#spent += this.#clock.now() - began;
    }
  }

  #goOn(): void {
    this.#spent = 0;
    while (this.#next < this.#waiting.length && this.#spent < TURN_TIME) this.#waiting[this.#next++]!();
    if (this.#next < this.#waiting.length) return this.#clock.soon(() => this.#goOn());
    this.#waiting = [];
    this.#next = 0;
  }
}
