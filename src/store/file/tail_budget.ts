/** The memory budget shared by the tails of one store. */

/** One busy channel defers this much. */
const DEFERRED_MIN = 6 * 1024 * 1024;

export class TailBudget {
  bytes = 0;
  readonly #kept: number;

  /** `kept`: the bytes up to which tails keep written messages for readers. */
  constructor(kept: number) {
    this.#kept = kept;
  }

  get mayKeep(): boolean {
    return this.bytes <= this.#kept;
  }

  /** Whether a flush may be deferred. */
  get mayDefer(): boolean {
    return this.bytes <= this.#kept + Math.max(DEFERRED_MIN, this.#kept);
  }
}
