/** Adapts the tick rate: fast while an election may be near, slower under a stable leader, and slowest while idle. */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Millis } from "../../protocol/units.ts";

/** The longest interval under a stable leader. It is at most half the heartbeat interval. */
const CALM_INTERVAL: Millis = 30;
/** The longest interval while idle. */
const IDLE_INTERVAL: Millis = 100;
/** The interval without a leader or after an election message, when rival candidates are only a few ticks apart. */
const ALERT_INTERVAL: Millis = 10;
/** How long an election message keeps the rate high. */
const ALERT_DURATION: Millis = 500;

/** `leaderless`: no leader is in contact. `idle`: a leader exists and nothing is being committed. */
export type Activity = "leaderless" | "busy" | "idle";

export class Ticker {
  readonly #clock: Clock;
  readonly #intervals: Readonly<Record<Activity, Millis>>;
  readonly #tick: () => Activity;
  #alertUntil: Millis = 0;
  #isRunning = false;
  #cancel: Cancel = () => {};
  #isIdle = false;

  /**
   * `tick` returns the node's activity. The interval stays below `stall`, which the core would take for a process
   * pause.
   */
  constructor(clock: Clock, heartbeatTimeout: Millis, stall: Millis, tick: () => Activity) {
    this.#clock = clock;
    const busy = Math.max(ALERT_INTERVAL, Math.min(CALM_INTERVAL, heartbeatTimeout / 20));
    const idle = Math.max(busy, Math.min(IDLE_INTERVAL, heartbeatTimeout / 10, stall / 4));
    this.#intervals = { leaderless: ALERT_INTERVAL, busy, idle };
    this.#tick = tick;
  }

  /** Ticks at once and then periodically. */
  start(): void {
    this.#isRunning = true;
    this.#run();
  }

  /** Raises the tick rate for a while, because an election may be near. */
  alert(): void {
    const now = this.#clock.now();
    const wasCalm = now >= this.#alertUntil;
    this.#alertUntil = now + ALERT_DURATION;
    if (!wasCalm || !this.#isRunning) return;
    this.#cancel();
    this.#wakeAfter("leaderless");
  }

  /** Leaves the idle rate, because there is work. */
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
    this.#wakeAfter(this.#clock.now() < this.#alertUntil ? "leaderless" : activity);
  }

  #wakeAfter(activity: Activity): void {
    this.#isIdle = activity === "idle";
    const interval = this.#intervals[activity];
    this.#cancel = this.#clock.wakeAt(this.#clock.now() + interval, () => this.#run());
  }
}
