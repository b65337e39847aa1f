/**
 * What a leader does by itself, in the order in which it was to be done, once it has its lease: after a fail-over that
 * of its predecessor has to end first, and a lease may be late at any time.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

/** How soon to look again whether the lease is there. */
const LEASE_CHECK_INTERVAL: Millis = 10;
/** Clients do not wait for an answer that comes later than this. */
const ANSWER_TIMEOUT: Millis = 2_000;
/** With more than these in the queue answers are left out, as they would be without a leader. */
const MAX_REPLIES = 10_000;

/** Whether this server leads, and whether it has a lease as well. */
interface Leadership {
  readonly leading: boolean;
  readonly speaking: boolean;
}

export class LeaseQueue {
  readonly #leadership: Leadership;
  readonly #clock: Clock;
  /** With the time after which each is not to be done any more. */
  #waiting = new Map<() => void, Millis>();
  #isTimed = false;

  constructor(leadership: Leadership, clock: Clock) {
    this.#leadership = leadership;
    this.#clock = clock;
  }

  /**
   * Calls `act` now or when the lease is there, never if this server ceases to lead first. One that waits already waits
   * on.
   */
  run(act: () => void): void {
    this.#run(act, Infinity);
  }

  /** As {@link run}, for an answer to a client; left out where it would come too late, or too many wait. */
  answer(answer: () => void): void {
    this.#run(answer, this.#clock.now() + ANSWER_TIMEOUT);
  }

  /** This server does not lead any more. */
  clear(): void {
    this.#waiting.clear();
  }

  #run(act: () => void, until: Millis): void {
    const { leading, speaking } = this.#leadership;
    if (speaking) {
      if (this.#waiting.size > 0) this.#runWaiting();
      return act();
    }
    if (!leading || (until < Infinity && this.#waiting.size >= MAX_REPLIES)) return;
    if (!this.#waiting.has(act)) this.#waiting.set(act, until);
    this.#checkLater();
  }

  #checkLater(): void {
    if (this.#isTimed || this.#waiting.size === 0) return;
    this.#isTimed = true;
    this.#clock.wakeAt(this.#clock.now() + LEASE_CHECK_INTERVAL, () => {
      this.#isTimed = false;
      if (this.#leadership.speaking) this.#runWaiting();
      this.#checkLater();
    });
  }

  #runWaiting(): void {
    const now = this.#clock.now();
    const waiting = this.#waiting;
    this.#waiting = new Map();
    for (const [act, until] of waiting) if (until >= now) act();
  }
}
