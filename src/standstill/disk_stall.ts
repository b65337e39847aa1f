/**
 * A standstill: a part of the process stops, as the whole process would whose disk hangs, and all else goes on. What would
 * happen in that part meanwhile happens afterwards, in its order.
 */
import type { Clock } from "../ports/clock.ts";

export class DiskStall {
  readonly #clock: Clock;
  /** What waits for the end; `undefined` while nothing stands still. */
  #held: (() => void)[] | undefined;

  /** `clock`: of what goes on. */
  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOn(): boolean {
    return this.#held !== undefined;
  }

  begin(): void {
    this.#held ??= [];
  }

  end(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const run of held) this.#clock.soon(() => this.enter(run));
  }

  /** Runs something of the part that may stand still: now, or afterwards. */
  enter(run: () => void): void {
    if (this.#held === undefined) run();
    else this.#held.push(run);
  }

  /** Runs something of that part all the same: what it says goes out. */
  despite(run: () => void): void {
    const held = this.#held;
    this.#held = undefined;
    try {
      run();
    } finally {
      this.#held = held;
    }
  }

  /** Resolves when that part goes on. */
  over(): Promise<void> {
    return new Promise((resolve) => this.enter(resolve));
  }

  /** What something came to, once that part goes on. */
  async after<T>(something: Promise<T>): Promise<T> {
    try {
      return await something;
    } finally {
      if (this.isOn) await this.over();
    }
  }

  /** Does something that goes on beside that part: neither begins nor ends meanwhile. */
  async beside<T>(run: () => Promise<T>): Promise<T> {
    if (this.isOn) await this.over();
    return await this.after(run());
  }
}
