/**
 * Makes the runtime poll for I/O while callbacks keep its event loop busy. Tokio polls only when it has nothing to run,
 * or after a number of turns, 61 by default. Work that yields every 2 ms would thus delay all input for 120 ms. No API
 * requests a poll, but an empty turn takes only microseconds, so this queue runs that many empty turns.
 *
 * Invariants: each callback runs once, in order, and in a later task than the call that queued it. While every turn
 * queues callbacks, I/O is polled in every period, which ends with the first turn after {@link POLL_PERIOD}.
 */
import type { Millis } from "../protocol/units.ts";

const POLL_PERIOD: Millis = 5;

export interface EventLoop {
  /** Runs a function at the end of this turn, or of the next one if this turn is ending. */
  readonly soon: (run: () => void) => void;
  readonly now: () => Millis;
  /** A busy runtime polls for I/O once in this many turns. */
  readonly turnsPerPoll: number;
}

export class PollingQueue {
  readonly #loop: EventLoop;
  /** Whether {@link #count} is scheduled. */
  #isCounting = false;
  /** Whether a callback was queued since the last turn was counted. */
  #isBusy = false;
  /** The start of the current period, and the turns since then. */
  #since: Millis = 0;
  #turns = 0;
  /** The callbacks that wait for the end of the empty turns. */
  #held: (() => void)[] | undefined;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  readonly soon = (run: () => void): void => {
    if (this.#held !== undefined) return void this.#held.push(run);
    this.#isBusy = true;
    this.#loop.soon(run);
    if (this.#isCounting) return;
    this.#isCounting = true;
    this.#beginPeriod();
    this.#loop.soon(this.#count);
  };

  #beginPeriod(): void {
    this.#since = this.#loop.now();
    this.#turns = 0;
  }

  /** Runs once per turn, until a turn passes without a callback. */
  readonly #count = (): void => {
    const { soon, now, turnsPerPoll } = this.#loop;
    if (++this.#turns > turnsPerPoll) {
      for (const run of this.#held ?? []) soon(run);
      this.#held = undefined;
      this.#beginPeriod();
    } else if (this.#held === undefined) {
      if (!this.#isBusy) return void (this.#isCounting = false);
      if (now() - this.#since >= POLL_PERIOD) this.#held = [];
      else this.#isBusy = false;
    }
    soon(this.#count);
  };
}
