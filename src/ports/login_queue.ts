/**
 * Admits an expensive step of logins at the rate that the server finishes it. The newest login goes first: in a reconnect storm
 * the oldest are those whose clients have given up, and serving them in order would make every client give up.
 */
import type { Millis } from "../protocol/units.ts";
import type { Clock } from "./clock.ts";

export class LoginQueue {
  readonly #clock: Clock;
  /** The oldest first. Each belongs to a connection, which limits their number. */
  readonly #waiting: { readonly until: Millis; readonly resume: (hasTurn: boolean) => void }[] = [];
  #free: number;

  constructor(clock: Clock, atOnce: number) {
    this.#clock = clock;
    this.#free = atOnce;
  }

  /** Resolves to whether the login has got a turn in time. It must then call {@link leave}. */
  enter(within: Millis): Promise<boolean> {
    if (this.#free === 0) {
      return new Promise((resume) => this.#waiting.push({ until: this.#clock.now() + within, resume }));
    }
    this.#free--;
    return Promise.resolve(true);
  }

  leave(): void {
    while ((this.#waiting[0]?.until ?? Infinity) <= this.#clock.now()) this.#waiting.shift()?.resume(false);
    const next = this.#waiting.pop();
    if (next === undefined) this.#free++;
    else next.resume(true);
  }
}
