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
  /**
   * Calls `run` once when the input that this turn has read is handled; cheaper than `wakeAt(now())`. A chain of such calls
   * does not starve I/O.
   */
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

/** Long-running work yields after this time. */
export const SLICE_TIME: Millis = 2;
/** A busy runtime polls for I/O every other turn, and the input is handled in the turn after that. */
const TURNS_PER_INPUT = 3;
/** Work that began in an input's own turn needs more before the replies are written. An empty turn takes microseconds. */
const LONG_WORK: Millis = 8, TURNS_AFTER_LONG_WORK = 8;

/** Yields after work that took `busy`. If that is a whole slice, the input that arrived meanwhile is handled first. */
export function yieldAfter(clock: Pick<Clock, "soon">, busy: Millis): Promise<void> {
  let turns = busy >= LONG_WORK ? TURNS_AFTER_LONG_WORK : busy >= SLICE_TIME ? TURNS_PER_INPUT : 1;
  return new Promise((resolve) => {
    const next = () => turns-- > 0 ? clock.soon(next) : resolve();
    next();
  });
}

/** Yields after a batch of a fixed size. One turn is not enough: input would wait for several batches. */
export function yieldToInput(clock: Pick<Clock, "soon">): Promise<void> {
  return yieldAfter(clock, SLICE_TIME);
}

/** A busy connection yields after this many bytes, or after a time slice. */
const READ_SHARE = 256 * 1024;

/** Makes a connection's read loop yield to other work. */
export class ReadBudget {
  readonly #clock: Clock;
  #bytes = 0;
  #busy: Millis = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts `bytes` that were handled since `begun`, and returns whether the loop must {@link pause}. */
  spend(bytes: number, begun: Millis): boolean {
    this.#busy += this.#clock.now() - begun;
    return (this.#bytes += bytes) >= READ_SHARE || this.#busy >= SLICE_TIME;
  }

  pause(): Promise<void> {
    const busy = this.#busy;
    this.#bytes = this.#busy = 0;
    return yieldAfter(this.#clock, busy);
  }
}

/** Yields during long-running work, so that other tasks and I/O get their turn. */
export class Pauses {
  readonly #clock: Clock;
  /** When the work began or last continued. */
  #since: Millis;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#since = clock.now();
  }

  /** Whether the work has used up its time slice. */
  get isDue(): boolean {
    return this.#clock.now() - this.#since >= SLICE_TIME;
  }

  /** Resolves when the work may continue. */
  async pause(): Promise<void> {
    await yieldAfter(this.#clock, this.#clock.now() - this.#since);
    this.#since = this.#clock.now();
  }
}
