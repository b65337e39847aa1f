/** Runs tasks with the same key one after the other, in the order of their arrival. Other keys do not wait. */

interface Tail {
  /** Resolves when all tasks so far have ended. */
  readonly all: Promise<void>;
  /** Resolves when the last task that runs alone has ended. */
  readonly exclusive: Promise<void> | undefined;
}

export class KeyedQueue {
  /** A key without tasks has no entry. */
  readonly #tails = new Map<string, Tail>();

  async run<T>(key: string, task: () => T | Promise<T>): Promise<T> {
    const previous = this.#tails.get(key);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const tail = { all: ended, exclusive: ended };
    this.#tails.set(key, tail);
    try {
      if (previous !== undefined) await previous.all;
      return await task();
    } finally {
      this.#forget(key, tail);
      resolve();
    }
  }

  /** As {@link run}, but shared tasks do not wait for each other. */
  async runShared<T>(key: string, task: () => T | Promise<T>): Promise<T> {
    const previous = this.#tails.get(key);
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const tail = { all: previous?.all.then(() => ended) ?? ended, exclusive: previous?.exclusive };
    this.#tails.set(key, tail);
    void tail.all.then(() => this.#forget(key, tail));
    try {
      if (tail.exclusive !== undefined) await tail.exclusive;
      return await task();
    } finally {
      resolve();
    }
  }

  #forget(key: string, tail: Tail): void {
    if (this.#tails.get(key) === tail) this.#tails.delete(key);
  }
}
