/** Pings a silent peer to detect that it is gone, and measures the round trip. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Limits } from "../embedded_nats_options.ts";

/** Rules in addition to the server's limits. */
export interface PingRules {
  /** The delay of the first ping, plus up to a fifth. It is short, because that ping measures the round trip. */
  readonly first: Millis;
  /** The longest interval between two pings. */
  readonly longestInterval: Millis;
  /** The age at which the round trip is measured again even for a busy peer; 0 means that every ping is sent. */
  readonly roundTripAge: Millis;
}

export interface Pinged {
  /** Whether a ping may be sent now. */
  readonly pingable: boolean;
  ping(): void;
  /** Called when too many pings are unanswered. */
  stale(): void;
}

export class SessionPings {
  /** Round trip of the last ping, milliseconds; 0 before the first. */
  roundTrip: Millis = 0;
  /** When the peer was last active. */
  activeAt: Millis;
  readonly #peer: Pinged;
  readonly #clock: Clock;
  readonly #limits: Pick<Limits, "pingInterval" | "pingMax">;
  readonly #rules: PingRules;
  readonly #startedAt: Millis;
  /** When the peer was last active or sent a ping. */
  #heardAt: Millis;
  /** When the round trip was last measured. */
  #measuredAt: Millis = -Infinity;
  #unanswered = 0;
  #pingedAt: Millis = 0;
  #timer: Cancel | undefined;

  constructor(peer: Pinged, clock: Clock, limits: Pick<Limits, "pingInterval" | "pingMax">, rules: PingRules) {
    this.#peer = peer;
    this.#clock = clock;
    this.#limits = limits;
    this.#rules = rules;
    this.#startedAt = this.activeAt = this.#heardAt = clock.now();
  }

  /** Starts the timer. `spread` returns a random delay, so that peers are not pinged in step. */
  start(spread: (upTo: Millis) => Millis): void {
    const first = Math.min(this.#limits.pingInterval, this.#rules.first);
    this.#tickIn(first + spread(first / 5));
  }

  stop(): void {
    this.#timer?.();
  }

  /** Records activity of the peer. */
  acted(now: Millis): void {
    this.activeAt = this.#heardAt = now;
  }

  /**
   * Records a ping from the peer. A client's first one follows CONNECT, and gives a first estimate of the round trip.
   */
  pinged(): void {
    this.#heardAt = this.#clock.now();
    if (this.roundTrip === 0) this.roundTrip = this.#heardAt - this.#startedAt;
  }

  /** The peer has shown in another way that it is alive, so the pings so far do not count as unanswered. */
  alive(): void {
    this.#unanswered = 0;
  }

  ponged(): void {
    this.#unanswered = 0;
    if (this.#pingedAt > 0) this.roundTrip = this.#clock.now() - this.#pingedAt;
    this.#pingedAt = 0;
  }

  #tickIn(wait: Millis): void {
    this.#timer = this.#clock.wakeAt(this.#clock.now() + wait, () => this.#tick());
  }

  #tick(): void {
    const { pingMax } = this.#limits;
    const { roundTripAge, longestInterval } = this.#rules;
    const pingInterval = Math.min(this.#limits.pingInterval, longestInterval);
    const now = this.#clock.now();
    // Only the peer's own activity saves a ping. If a pong counted, every second ping would be skipped.
    const needed = now - this.#measuredAt >= roundTripAge || now - this.#heardAt >= pingInterval;
    if (needed && this.#peer.pingable) {
      if (this.#unanswered + 1 > pingMax) return this.#peer.stale();
      this.#unanswered++;
      this.#pingedAt = this.#measuredAt = now;
      this.#peer.ping();
    }
    this.#tickIn(pingInterval);
  }
}
