/**
 * When a node looks at the clock: often while an election may come, seldom while all is calm, and as seldom as its leader
 * is heard while there is nothing else to do.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

/** While all is calm, at most; heartbeats are twice as far apart. */
const CALM_INTERVAL: Millis = 30;
/** With nothing to do but to listen, at most. */
const IDLE_INTERVAL: Millis = 100;
/** While there is no leader, or something was said about one: rivals in an election are a few ticks apart. */
const ALERT_INTERVAL: Millis = 10;
/** How long something said about the leader counts. */
const ALERT_DURATION: Millis = 500;

/** `alone`: no leader is heard; `idle`: one is, or this node leads, and nothing else happens. */
export type Activity = "alone" | "busy" | "idle";

export class Ticker {
  readonly #clock: Clock;
  readonly #intervals: Readonly<Record<Activity, Millis>>;
  readonly #tick: () => Activity;
  #alertUntil: Millis = 0;
  #isRunning = false;
  #cancel: Cancel = () => {};
  #isIdle = false;

  /** `tick` answers how things are. A pause of `stall` would count as one in which the process stood still. */
  constructor(clock: Clock, heartbeatTimeout: Millis, stall: Millis, tick: () => Activity) {
    this.#clock = clock;
    const busy = Math.max(ALERT_INTERVAL, Math.min(CALM_INTERVAL, heartbeatTimeout / 20));
    const idle = Math.max(busy, Math.min(IDLE_INTERVAL, heartbeatTimeout / 10, stall / 4));
    this.#intervals = { alone: ALERT_INTERVAL, busy, idle };
    this.#tick = tick;
  }

  /** Ticks at once, and from now on. */
  start(): void {
    this.#isRunning = true;
    this.#run();
  }

  /** An election may come: ticks often for a while. */
  alert(): void {
    const now = this.#clock.now();
    const wasCalm = now >= this.#alertUntil;
    this.#alertUntil = now + ALERT_DURATION;
    if (!wasCalm || !this.#isRunning) return;
    this.#cancel();
    this.#wakeAfter("alone");
  }

  /** There is something to do. */
  hurry(): void {
    if (!this.#isIdle || !this.#isRunning) return;
    this.#cancel();
    this.#wakeAfter("busy");
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancel();
  }

  #run(): void {
    const activity = this.#tick();
    if (!this.#isRunning) return;
    this.#wakeAfter(this.#clock.now() < this.#alertUntil ? "alone" : activity);
  }

  #wakeAfter(activity: Activity): void {
    this.#isIdle = activity === "idle";
    const interval = this.#intervals[activity];
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + interval, () => this.#run());
  }
}
