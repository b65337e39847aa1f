/**
 * A rate-limited log for events that unauthenticated clients can trigger at will. It limits the lines per second, drops
 * consecutive duplicates, and reports how many events it suppressed. Long lines are truncated.
 */
import type { Millis } from "../protocol/units.ts";
import type { Cancel, Clock } from "./clock.ts";
import type { Log } from "./log.ts";

const SECOND: Millis = 1_000;
const LINES_PER_SECOND = 100;
const LENGTH_MAX = 512;
/** The reason comes from the store, the system or another node, and is only text by now. */
const LACK_OF_SPACE = /no space left|insufficient memory/i;
/** A lack of space is over once it has caused no refusal for this long. */
const SHORTAGE_END: Millis = 600_000;

export class LimitedLog {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #what: string;
  #second: Millis = -Infinity;
  #written = 0;
  /** The last event of this second. */
  #last = "";
  #suppressed = 0;
  #nextReport: Cancel | undefined;
  #lackedSpaceAt: Millis = -Infinity;

  /** `what` names the events, e.g. `refused requests`. */
  constructor(log: Log, clock: Clock, what: string) {
    this.#log = log;
    this.#clock = clock;
    this.#what = what;
  }

  /** Logs one event in one or more lines. `lines` is not called once the rate limit is reached. */
  error(lines: () => string | readonly string[]): void {
    const now = this.#clock.now();
    if (now - this.#second >= SECOND) {
      this.#second = now;
      this.#written = 0;
      this.#last = "";
    }
    if (this.#written >= LINES_PER_SECOND) return this.#suppress();
    const event = [lines()].flat();
    const text = event.join("\n");
    if (text === this.#last) return this.#suppress();
    this.#last = text;
    for (const line of event) {
      this.#written++;
      this.#log.error(line.length > LENGTH_MAX ? `${line.slice(0, LENGTH_MAX)}…` : line);
    }
  }

  /** As {@link error}. A full disk or memory refuses every client for as long as it lasts, so only its first refusal is logged. */
  refusal(reason: string, lines: () => string | readonly string[]): void {
    if (!LACK_OF_SPACE.test(reason)) return this.error(lines);
    const now = this.#clock.now();
    if (now - this.#lackedSpaceAt >= SHORTAGE_END) this.error(lines);
    this.#lackedSpaceAt = now;
  }

  #suppress(): void {
    this.#suppressed++;
    this.#nextReport ??= this.#clock.wakeAt(this.#second + SECOND, () => this.#report());
  }

  /** Reports the suppressed events that have not been reported yet. */
  close(): void {
    this.#nextReport?.();
    if (this.#suppressed > 0) this.#report();
  }

  #report(): void {
    this.#nextReport = undefined;
    this.#log.error(`${this.#suppressed} more ${this.#what} within a second`);
    this.#suppressed = 0;
  }
}
