/**
 * Pauses the part of the process that depends on a stalled disk, while the rest keeps running. Events for the paused
 * part are queued and run in order afterwards.
 */
import type { Clock } from "../ports/clock.ts";

export class DiskStall {
  readonly #clock: Clock;
  /** The queued events; `undefined` unless the part is paused. */
  #held: (() => void)[] | undefined;

  /** `clock` is the process's clock, which never pauses. */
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

  /** Runs an event of the pausable part now, or after the stall. */
  enter(run: () => void): void {
    if (this.#held === undefined) run();
    else this.#held.push(run);
  }

  /** Runs code of the paused part anyway, and lets its messages out. */
  despite(run: () => void): void {
    const held = this.#held;
    this.#held = undefined;
    try {
      run();
    } finally {
      this.#held = held;
    }
  }

  /** Resolves when the stall has ended. */
  over(): Promise<void> {
    return new Promise((resolve) => this.enter(resolve));
  }

  /** Delays a promise's result until the stall has ended. */
  async after<T>(something: Promise<T>): Promise<T> {
    try {
      return await something;
    } finally {
      if (this.isOn) await this.over();
    }
  }

  /** Runs a background task that neither starts nor completes during a stall. */
  async beside<T>(run: () => Promise<T>): Promise<T> {
    if (this.isOn) await this.over();
    return await this.after(run());
  }
}
