/** One deadline of a connection. It is mostly postponed, which leaves its timer as it is, because timers are costly. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

export interface DeadlineOwner {
  /** Called once per deadline that has passed. */
  overdue(): void;
}

export class Deadline {
  readonly #clock: Clock;
  readonly #owner: DeadlineOwner;
  #at: Millis = Infinity;
  #timerAt: Millis = Infinity;
  #cancelTimer: Cancel | undefined;

  constructor(clock: Clock, owner: DeadlineOwner) {
    this.#clock = clock;
    this.#owner = owner;
  }

  /** Replaces the deadline. `Infinity` means none. */
  set(at: Millis): void {
    this.#at = at;
    if (at < this.#timerAt) this.#setTimer(at);
  }

  /** Also cancels the timer. */
  stop(): void {
    this.#cancelTimer?.();
    this.#at = this.#timerAt = Infinity;
  }

  #setTimer(at: Millis): void {
    this.#cancelTimer?.();
    this.#timerAt = at;
    this.#cancelTimer = this.#clock.wakeAt(at, () => {
      this.#timerAt = Infinity;
      this.#cancelTimer = undefined;
      if (this.#clock.now() < this.#at) this.set(this.#at);
      // If this process was paused, the input that has arrived meanwhile counts.
      else this.#clock.soon(() => this.#expire());
    });
  }

  #expire(): void {
    if (this.#clock.now() < this.#at) return;
    this.stop();
    this.#owner.overdue();
  }
}
