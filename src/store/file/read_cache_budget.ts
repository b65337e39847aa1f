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

  /** If the budget is exceeded, clears every cache except `keep`. */
  evictOthers(keep: Clearable): void {
    if (this.bytes <= this.#most) return;
    for (const cache of this.all) if (cache !== keep) cache.clear();
  }
}
