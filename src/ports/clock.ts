/** The server's source of time. All waiting goes through it, so that a simulation can control time. */
import type { Millis, Nanos } from "../protocol/units.ts";

/** Cancels a pending wake-up. Calling it late or twice has no effect. */
export type Cancel = () => void;

export interface Clock {
  /** Monotonic time since an arbitrary start. For every wait and deadline. */
  now(): Millis;
  /** Wall time, Unix nanoseconds; may jump. Only for message timestamps, connect times and log lines. */
  wall(): Nanos;
  /** Calls `wake` once, as soon as `now() >= at` (at the next turn when that is already so). Never calls it synchronously. */
  wakeAt(at: Millis, wake: () => void): Cancel;
  /** Calls `run` once when the input that this turn has read is handled; cheaper than `wakeAt(now())`. */
  soon(run: () => void): void;
}

/** Runs a callback once at the end of a turn. If it is cancelled first, the end of the turn costs nothing. */
export class AtTurnEnd {
  readonly #clock: Clock;
  readonly #run: () => void;
  #isDue = false;
  #isAsked = false;

  constructor(clock: Clock, run: () => void) {
    this.#clock = clock;
    this.#run = run;
  }

  get isDue(): boolean {
    return this.#isDue;
  }

  /** Schedules the callback for the end of this turn. */
  schedule(): void {
    this.#isDue = true;
    if (this.#isAsked) return;
    this.#isAsked = true;
    queueMicrotask(this.#ask);
  }

  /** Cancels the scheduled callback. */
  cancel(): void {
    this.#isDue = false;
  }

  readonly #ask = (): void => {
    if (this.#isDue) this.#clock.soon(this.#end);
    else this.#isAsked = false;
  };

  readonly #end = (): void => {
    this.#isAsked = false;
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#run();
  };
}

/** Resolves after `duration`, and cannot be cancelled. */
export function sleep(clock: Clock, duration: Millis): Promise<void> {
  return new Promise((resolve) => clock.wakeAt(clock.now() + duration, resolve));
}

/** The longest time for which long-running work may delay I/O. */
const MAX_IO_DELAY: Millis = 20;

/**
 * Yields during long-running work, so that other tasks and I/O get their turn. {@link Clock.soon} alone is not enough:
 * while each turn schedules the next with it, a busy runtime may poll for I/O only once in 61 turns.
 */
export class Pauses {
  readonly #clock: Clock;
  /** When the work began, or I/O was last polled. */
  #since: Millis;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#since = clock.now();
  }

  /** Calls `goOn` when the work may continue. */
  take(goOn: () => void): void {
    const clock = this.#clock;
    const now = clock.now();
    if (now - this.#since < MAX_IO_DELAY) return clock.soon(goOn);
    this.#since = now + 1;
    clock.wakeAt(now + 1, goOn);
  }

  /** As {@link take}. */
  pause(): Promise<void> {
    return new Promise((resolve) => this.take(resolve));
  }
}
