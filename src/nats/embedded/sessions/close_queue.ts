/** Closes sessions a few at a time when thousands of peers disconnect at once, so that other clients are served between. */
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** These take a few milliseconds. */
const CLOSES_AT_ONCE = 64;
/** The period in which that many closes run without delay. */
const BURST: Millis = 20;
const INTERVAL: Millis = 1;
/**
 * While disconnects keep arriving, other clients' input is queued behind them, and closing waits. It waits for at most this
 * many intervals before the queue is empty again.
 */
const DEFERRALS_MAX = 100;

export class CloseQueue {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  /** The disconnects since {@link #since}. */
  #arrivals = 0;
  #since: Millis = -Infinity;
  #deferrals = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `close` at once, unless many others have just been added. */
  add(close: () => void): void {
    const now = this.#clock.now();
    if (this.#waiting.length === 0 && now - this.#since > BURST) [this.#since, this.#arrivals] = [now, 0];
    if (++this.#arrivals <= CLOSES_AT_ONCE && this.#waiting.length === 0) close();
    else if (this.#waiting.push(close) === 1) this.#schedule();
  }

  #schedule(): void {
    this.#clock.wakeAt(this.#clock.now() + INTERVAL, () => {
      const isDeferred = this.#arrivals > 0 && ++this.#deferrals <= DEFERRALS_MAX;
      [this.#since, this.#arrivals] = [this.#clock.now(), 0];
      const due = isDeferred ? [] : this.#waiting.splice(0, CLOSES_AT_ONCE);
      if (this.#waiting.length > 0) this.#schedule();
      else this.#deferrals = 0;
      for (const close of due) close();
    });
  }
}
