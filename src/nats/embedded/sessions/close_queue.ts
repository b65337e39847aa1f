/** Closes sessions a few at a time when thousands of peers disconnect at once, so that other clients are served between. */
import type { Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** These take up to a few milliseconds. */
const CLOSES_AT_ONCE = 32;
/** The period in which that many closes run without delay. */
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
      const isDeferred = this.#arrivals >= BACKLOG && ++this.#deferrals <= DEFERRALS_MAX;
      [this.#since, this.#arrivals] = [this.#clock.now(), 0];
      const due = isDeferred ? [] : this.#waiting.splice(0, CLOSES_AT_ONCE);
      if (this.#waiting.length > 0) this.#schedule();
      else this.#deferrals = 0;
      for (const close of due) close();
    });
  }
}
