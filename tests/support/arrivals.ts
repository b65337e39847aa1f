/** A queue of received items that a test can wait on. */
import { deadline } from "./deadline.ts";

export class Arrivals<T> {
  /** The items that have arrived and were not taken yet. */
  readonly all: T[] = [];
  readonly #what: string;
  #waiting: (() => void)[] = [];

  /** `what` names the queue in failure messages. */
  constructor(what: string) {
    this.#what = what;
  }

  push(one: T): void {
    this.all.push(one);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  /** Resolves when the queue holds `count` items. */
  async atLeast(count: number): Promise<void> {
    while (this.all.length < count) {
      const more = new Promise<void>((resolve) => this.#waiting.push(resolve));
      await deadline(more, () => new Error(`${this.all.length} of ${count} came: ${this.#what}`));
    }
  }
}
