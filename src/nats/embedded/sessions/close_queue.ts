/** Closes sessions a few at a time when thousands of peers disconnect at once, so that other clients are served between. */
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

const CLOSES_AT_ONCE = 32;
/** Fewer run if they take this long. A close takes longer with each subscription, and each leaf node that is told of it. */
const BUSY_MAX: Millis = 5;
/** The period in which that many closes run without delay, not counting their own time. */
const BURST: Millis = 20;
const INTERVAL: Millis = 1;
/**
 * With this many disconnects in one interval, other clients' input is probably queued behind more of them, so closing
 * waits. It waits for at most {@link DEFERRALS_MAX} intervals before the queue is empty again.
 */
const BACKLOG = 16;
const DEFERRALS_MAX = 200;

export class CloseQueue {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  /** The disconnects since {@link #since}. */
  #arrivals = 0;
  #since: Millis = -Infinity;
  /** The time that closes have taken since then. */
  #busy: Millis = 0;
  #deferrals = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `close` at once, unless many others have just been added. */
  add(close: () => void): void {
    if (this.#waiting.length === 0 && this.#clock.now() - this.#since - this.#busy > BURST) this.#beginPeriod();
    if (++this.#arrivals <= CLOSES_AT_ONCE && this.#waiting.length === 0 && this.#busy < BUSY_MAX) this.#run(close);
    else if (this.#waiting.push(close) === 1) this.#schedule();
  }

  #beginPeriod(): void {
    [this.#since, this.#arrivals, this.#busy] = [this.#clock.now(), 0, 0];
  }

  #run(close: () => void): void {
    const begun = this.#clock.now();
    close();
    this.#busy += this.#clock.now() - begun;
  }

  #schedule(): void {
    this.#clock.wakeAt(this.#clock.now() + INTERVAL, () => {
      const isDeferred = this.#arrivals >= BACKLOG && ++this.#deferrals <= DEFERRALS_MAX;
      this.#beginPeriod();
      let closed = 0;
      for (const close of isDeferred ? [] : this.#waiting) {
        this.#run(close);
        if (++closed === CLOSES_AT_ONCE || this.#busy >= BUSY_MAX) break;
      }
      this.#waiting.splice(0, closed);
      if (this.#waiting.length > 0) this.#schedule();
      else this.#deferrals = 0;
    });
  }
}
