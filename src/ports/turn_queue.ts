/** Spreads a burst of tasks over several turns, so that other clients are served between them. */
import type { Awaitable, Millis } from "../protocol/units.ts";
import { type Clock, yieldAfter } from "./clock.ts";

/** No further task starts in a turn once this time has passed since its first task began. */
const TURN_TIME: Millis = 5;

/** Tasks start in the order of their arrival. The first task of a turn never waits for time. */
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
