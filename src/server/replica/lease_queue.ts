/**
 * Queues a leader's uncommitted actions, in order, until it holds the lease. After a fail-over the predecessor's lease
 * has to expire first, and a renewal may be late at any time.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

/** The interval at which the lease is checked. */
const LEASE_CHECK_INTERVAL: Millis = 10;
/** Clients do not wait longer than this for a reply. */
const REPLY_TIMEOUT: Millis = 2_000;
/** Further replies are dropped, as they would be without a leader. */
const MAX_REPLIES = 10_000;

/** Whether this server leads, and whether it also holds the lease. */
interface Leadership {
  readonly leading: boolean;
  readonly holdsLease: boolean;
}

export class LeaseQueue {
  readonly #leadership: Leadership;
  readonly #clock: Clock;
  /** The queued actions and their deadlines. */
  #waiting = new Map<() => void, Millis>();
  #isTimed = false;

  constructor(leadership: Leadership, clock: Clock) {
    this.#leadership = leadership;
    this.#clock = clock;
  }

  /**
   * Calls `act` as soon as this server holds the lease, unless it loses the leadership first. An action is queued only
   * once.
   */
  run(act: () => void): void {
    this.#run(act, Infinity);
  }

  /** As {@link run}, for a reply to a client. It is dropped if it would be too late or if too many are queued. */
  reply(send: () => void): void {
    this.#run(send, this.#clock.now() + REPLY_TIMEOUT);
  }

  /** Drops the queue, because this server no longer leads. */
  clear(): void {
    this.#waiting.clear();
  }

  #run(act: () => void, until: Millis): void {
    const { leading, holdsLease } = this.#leadership;
    if (holdsLease) {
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
      if (this.#leadership.holdsLease) this.#runWaiting();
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
