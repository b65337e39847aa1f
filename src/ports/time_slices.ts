/**
 * Shares the one thread between long work and clients. Work runs for a time slice, and then yields until the input that
 * arrived meanwhile is handled. Pure code is run as steps; a loop that does I/O pauses itself.
 */
import type { Steps } from "../protocol/steps.ts";
import { type Awaitable, isLater, type Millis } from "../protocol/units.ts";
import type { Clock } from "./clock.ts";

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

/** A slice also ends after this many steps. */
const STEPS_MAX = 64;

/** Calls `step` until it returns `false`. The first slice runs synchronously. */
export function doInSlices(step: () => boolean, clock: Clock): Awaitable<void> {
  if (runSlice(step, clock)) return goOn(step, clock);
}

/** As {@link doInSlices}, and returns the result of the steps. */
export function runInSlices<Result>(steps: Steps<Result>, clock: Clock): Awaitable<Result> {
  let last: IteratorResult<void, Result>;
  const done = doInSlices(() => (last = steps.next()).done !== true, clock);
  const result = () => last.value as Result;
  return isLater(done) ? done.then(result) : result();
}

/** Runs at least one step. Returns whether there is more to do. */
function runSlice(step: () => boolean, clock: Clock): boolean {
  const begun = clock.now();
  for (let steps = 1; step(); steps++) if (steps === STEPS_MAX || clock.now() - begun >= SLICE_TIME) return true;
  return false;
}

async function goOn(step: () => boolean, clock: Clock): Promise<void> {
  const pauses = new Pauses(clock);
  do await pauses.pause(); while (runSlice(step, clock));
}

/** No further task starts in a turn once this time has passed since its first task began. */
const TURN_TIME: Millis = 5;

/** Spreads a burst of tasks over turns, in the order of their arrival. The first task of a turn never waits for time. */
export class TurnQueue {
  readonly #clock: Pick<Clock, "now" | "soon">;
  readonly #tasksPerTurn: number;
  readonly #waiting = new Set<() => void>();
  /** When the first task of this turn began. */
  #since: Millis = 0;
  #started = 0;

  /** `tasksPerTurn` bounds the work that tasks do after their first `await`, which the clock shows too late. */
  constructor(clock: Pick<Clock, "now" | "soon">, tasksPerTurn = Infinity) {
    this.#clock = clock;
    this.#tasksPerTurn = tasksPerTurn;
  }

  /** Runs the task synchronously if this turn has time for it. */
  run<T>(task: () => Awaitable<T>): Awaitable<T> {
    if (this.#waiting.size === 0 && this.#admit()) return task();
    return new Promise<T>((resolve, reject) => {
      this.#waiting.add(() => {
        try {
          resolve(task());
        } catch (error) {
          reject(error);
        }
      });
      if (this.#waiting.size === 1) void this.#runWaiting();
    });
  }

  #admit(): boolean {
    const now = this.#clock.now();
    if (this.#started === 0) {
      this.#since = now;
      this.#clock.soon(() => this.#started = 0);
    } else if (this.#started >= this.#tasksPerTurn || now - this.#since >= TURN_TIME) return false;
    this.#started++;
    return true;
  }

  async #runWaiting(): Promise<void> {
    for (const start of this.#waiting) {
      while (!this.#admit()) await yieldAfter(this.#clock, Math.max(TURN_TIME, this.#clock.now() - this.#since));
      start();
      this.#waiting.delete(start);
    }
  }
}
