/** The memory budget shared by the read caches of one store. */

interface Clearable {
  clear(): void;
}

export class ReadCacheBudget {
  readonly all = new Set<Clearable>();
  bytes = 0;
  readonly #most: number;

  /** `most`: the combined size of the caches of all channels, in bytes. */
  constructor(most: number) {
    this.#most = most;
  }

  get isExceeded(): boolean {
    return this.bytes > this.#most;
  }

  /** If the budget is exceeded, clears every cache except `keep`. */
  evictOthers(keep: Clearable): void {
    if (!this.isExceeded) return;
    for (const cache of this.all) if (cache !== keep) cache.clear();
  }
}
