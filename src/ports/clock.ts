/** The server's source of time. All waiting goes through it, so that a simulation can control time. */
import type { Ages, TimeMark, TimeRecord } from "../protocol/elapsed_time.ts";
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

/** The time as a streaming server's components see it. {@link Clock.wall} is the latest that it can be. */
export interface ClusterClock extends Clock {
  /** The earliest that the wall time can be. A point in time that a client has named is compared with this. */
  earliest(): Nanos;
  /** Returns the ages of a channel's messages at this moment. Every lifetime is compared with these. */
  agesIn(channel: { readonly timeMarks: readonly TimeMark[] }): Ages;
  /** The elapsed time at this moment. */
  readonly reading: TimeRecord;
  readonly report: TimeReport;
  /** Whether the members and the store keep the elapsed time and the marks. */
  readonly mayRecord: boolean;
}

/** What a node knows of the time beyond the replicated record, and tells the other members. */
export interface TimeReport {
  /** The latest wall time that holds no unrecorded step, relative to the monotonic clock as {@link TimeBounds} are. */
  readonly trusted: Nanos | undefined;
  /** The `ClockSteps` that the node has listed, if the record lacks some. */
  readonly steps: string;
  /** When the node started, on this node's monotonic clock. */
  readonly startedAt?: Millis;
}

/** What the wall time was when the monotonic clock showed 0. The two are equal if it is certain. */
export interface TimeBounds {
  readonly earliest: Nanos;
  readonly latest: Nanos;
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

/**
 * Returns the first multiple of a whole `interval` after `now`. Periodic work that runs at such times shares its wake-ups,
 * each of which costs an idle process more than the work.
 */
export function nextMultiple(now: Millis, interval: Millis): Millis {
  return (Math.floor(now / interval) + 1) * interval;
}

/** Resolves after `duration`, and cannot be cancelled. */
export function sleep(clock: Clock, duration: Millis): Promise<void> {
  return new Promise((resolve) => clock.wakeAt(clock.now() + duration, resolve));
}
