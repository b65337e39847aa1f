/** Whether a peer is still there: when it was last heard, and pings while it is silent, which also measure the round trip. */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { Limits } from "../embedded_nats_options.ts";

/** Besides the server's limits. */
export interface PingRules {
  /** When the first ping comes, and up to a fifth later: early, as it measures the round trip. */
  readonly first: Millis;
  /** The most between two pings. */
  readonly longestInterval: Millis;
  /** How old a measured round trip may get before it is measured anew, however busy the peer is; 0: every ping is sent. */
  readonly roundTripAge: Millis;
}

/** Who is pinged. */
export interface Pinged {
  /** Whether a ping may be sent now. */
  readonly pingable: boolean;
  ping(): void;
  /** Too many pings were not answered. */
  stale(): void;
}

export class SessionPings {
  /** Round trip of the last ping, milliseconds; 0 before the first. */
  roundTrip: Millis = 0;
  /** When the peer last did something. */
  activeAt: Millis;
  readonly #peer: Pinged;
  readonly #clock: Clock;
  readonly #limits: Pick<Limits, "pingInterval" | "pingMax">;
  readonly #rules: PingRules;
  readonly #startedAt: Millis;
  /** When it last showed by itself that it is there: by what it did, or by a ping. */
  #heardAt: Millis;
  /** When the round trip was last asked for. */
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

  /** Begins to ping. `spread` gives a random part of a time, so that peers are not pinged in step. */
  start(spread: (upTo: Millis) => Millis): void {
    const first = Math.min(this.#limits.pingInterval, this.#rules.first);
    this.#tickIn(first + spread(first / 5));
  }

  stop(): void {
    this.#timer?.();
  }

  /** The peer did something at `now`. */
  acted(now: Millis): void {
    this.activeAt = this.#heardAt = now;
  }

  /** The peer pings. A client's first one comes right after CONNECT and tells the round trip well enough for a start. */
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
    // What a peer does by itself shows that it lives. An answer to a ping does not: it would save every second one.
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
