/**
 * With partitioning, connects are broadcast, so a request may overtake its client's connect. Requests of unknown
 * clients therefore wait briefly. A client that never appears is remembered, so that its next request fails at once.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import type { Millis } from "../../protocol/units.ts";
import { copyOf } from "./inbound.ts";

const CONNECT_TIMEOUT: Millis = 1000;
/** The limit of remembered clients. The oldest are dropped when it is exceeded. */
const FAILURES_MAX = 256;
const FAILURES_DROPPED = 33;
/** Further requests fail at once. */
const WAITING_MAX = 4096;

interface Waiting {
  readonly key: string;
  readonly message: Inbound;
  readonly retry: (message: Inbound) => void;
  readonly giveUp: (message: Inbound) => void;
  readonly until: Millis;
}

export class EarlyRequests {
  readonly #clock: Clock;
  readonly #failed = new Set<string>();
  #waiting: Waiting[] = [];
  #isTimed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Keeps a copy of a request of the unknown client `key`, and calls `retry` when the client connects or `giveUp` after
   * a second. Returns false if the request must not wait.
   */
  wait(
    key: string,
    message: Inbound,
    retry: (message: Inbound) => void,
    giveUp: (message: Inbound) => void,
  ): boolean {
    if (this.#failed.has(key) || this.#waiting.length >= WAITING_MAX) return false;
    this.#waiting.push({ key, message: copyOf(message), retry, giveUp, until: this.#clock.now() + CONNECT_TIMEOUT });
    this.#arm();
    return true;
  }

  /** A client has connected, so its waiting requests are retried in order. */
  arrived(...keys: readonly string[]): void {
    for (const key of keys) this.#failed.delete(key);
    const ready = this.#waiting.filter((each) => keys.includes(each.key));
    if (ready.length === 0) return;
    this.#waiting = this.#waiting.filter((each) => !keys.includes(each.key));
    for (const each of ready) each.retry(each.message);
  }

  #arm(): void {
    const first = this.#waiting[0];
    if (this.#isTimed || first === undefined) return;
    this.#isTimed = true;
    this.#clock.wakeAt(first.until, () => {
      this.#isTimed = false;
      this.#expire();
      this.#arm();
    });
  }

  #expire(): void {
    const now = this.#clock.now();
    while (this.#waiting.length > 0 && this.#waiting[0]!.until <= now) {
      const { key, message, giveUp } = this.#waiting.shift()!;
      this.#remember(key);
      giveUp(message);
    }
  }

  #remember(key: string): void {
    this.#failed.add(key);
    if (this.#failed.size <= FAILURES_MAX) return;
    for (const oldest of [...this.#failed].slice(0, FAILURES_DROPPED)) this.#failed.delete(oldest);
  }
}

/** Identifies a client that has not connected yet by its connection id, or else by its client id. */
export function earlyRequestKey(connId: string, clientId: string): string {
  return connId === "" ? `client ${clientId}` : `connection ${connId}`;
}
