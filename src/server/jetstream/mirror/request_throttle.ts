/** Limits the rate of tasks that each send a request, so that the requests of many sources do not fall into one turn. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** At most this many tasks run in one interval. */
const TASKS_MAX = 10;
const INTERVAL: Millis = 10;

/** Returns `false` if it has become obsolete. It then does not count against the limit. */
type Task = () => boolean;

export class RequestThrottle {
  readonly #clock: Clock;
  readonly #timers: Set<Cancel>;
  readonly #queue = new Set<Task>();
  #intervalEnd: Millis = -Infinity;
  #count = 0;

  /** `timers` holds the throttle's timer while tasks wait. Cancelling it drops them, and all later ones. */
  constructor(clock: Clock, timers: Set<Cancel>) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** Runs the task now if the limit allows that. Tasks run in order. */
  run(task: Task): void {
    if (this.#queue.add(task).size === 1) this.#runSome();
  }

  #runSome(): void {
    const now = this.#clock.now();
    if (now >= this.#intervalEnd) [this.#intervalEnd, this.#count] = [now + INTERVAL, 0];
    for (const task of this.#queue) {
      if (this.#count === TASKS_MAX) return this.#runLater();
      if (task()) this.#count++;
      this.#queue.delete(task);
    }
  }

  #runLater(): void {
    const cancel = this.#clock.wakeAt(this.#intervalEnd, () => {
      this.#timers.delete(cancel);
      this.#runSome();
    });
    this.#timers.add(cancel);
  }
}
