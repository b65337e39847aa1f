/** Runs tasks with the same key one after the other, in the order of their arrival. Other keys do not wait. */

export class KeyedQueue {
  /** By key: resolves when the last task has ended. A key without tasks has no entry. */
  readonly #tails = new Map<string, Promise<void>>();

  async run<T>(key: string, task: () => T | Promise<T>): Promise<T> {
    const previous = this.#tails.get(key);
    const { promise: tail, resolve } = Promise.withResolvers<void>();
    this.#tails.set(key, tail);
    try {
      if (previous !== undefined) await previous;
      return await task();
    } finally {
      if (this.#tails.get(key) === tail) this.#tails.delete(key);
      resolve();
    }
  }
}
