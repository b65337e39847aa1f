/**
 * The intervals that a server's time has skipped. They do not count toward the age of anything that was stamped earlier,
 * so a clock that is set forward, rightly or wrongly, makes nothing expire early. The server's record stores them.
 */
import type { Nanos } from "./units.ts";

/**
 * The start of 2025, before this program was written. A clock that shows an earlier time, as one without a battery may,
 * is unset.
 */
export const EARLIEST_NOW: Nanos = 1_735_689_600_000_000_000n;
/** Beyond this many steps the oldest is dropped. */
const STEPS_MAX = 64;
const TIMESTAMP_MAX: Nanos = 2n ** 63n - 1n;

interface Step {
  readonly from: Nanos;
  to: Nanos;
}

export class ClockSteps {
  /** Disjoint and ascending. None ends in the future. */
  readonly #steps: Step[] = [];
  /** The time at which a process started with an unset clock, until that clock is set. */
  unsetSince: Nanos | undefined;

  /** `text` is from {@link toString}, and `now` is the time at the start of this process. */
  constructor(text: string, now: Nanos, isSet: boolean = now >= EARLIEST_NOW) {
    for (const [, from = "", to = ""] of text.matchAll(/(\d+)-(\d*)/g)) {
      if (to === "") this.unsetSince = BigInt(from);
      else this.skip(BigInt(from), BigInt(to) < now ? BigInt(to) : now);
    }
    // The clock was set while no process ran, so the size of its step is unknown.
    if (this.unsetSince === undefined || !isSet) return;
    this.skip(this.unsetSince, now);
    this.unsetSince = undefined;
  }

  /** Returns a backup's steps, none of which `now` shortens. An open one ends at `now`, unless that is unset too. */
  static ofBackup(text: string, now: Nanos): ClockSteps {
    const steps = new ClockSteps(text, TIMESTAMP_MAX, false);
    if (steps.unsetSince !== undefined && now >= EARLIEST_NOW) steps.skip(steps.unsetSince, now);
    return steps;
  }

  /** Where the latest step ends; 0 if there is none. Later timestamps age with the time. */
  get end(): Nanos {
    return this.#steps.at(-1)?.to ?? 0n;
  }

  /** The time has moved forward from `from` to `to`. */
  skip(from: Nanos, to: Nanos): void {
    if (from < this.end) from = this.end;
    if (from >= to) return;
    if (this.#steps.push({ from, to }) > STEPS_MAX) this.#steps.shift();
  }

  /** The time has moved back, which undoes that much of the latest steps. */
  rewind(by: Nanos): void {
    for (let last; by > 0n && (last = this.#steps.at(-1)) !== undefined;) {
      if (last.to - last.from > by) return void (last.to -= by);
      by -= last.to - last.from;
      this.#steps.pop();
    }
  }

  /** Returns how much time has passed between `timestamp` and `now`, without the steps; at least 0. */
  ageOf(timestamp: Nanos, now: Nanos): Nanos {
    let age = now - timestamp;
    for (const { from, to } of this.#steps) if (to > timestamp) age -= to - (from > timestamp ? from : timestamp);
    return age > 0n ? age : 0n;
  }

  /** Returns the timestamp that has the same age on a server without these steps. The order of timestamps is kept. */
  movedPast(timestamp: Nanos): Nanos {
    const { end } = this;
    return timestamp >= end ? timestamp : end - this.ageOf(timestamp, end);
  }

  /** Returns the latest timestamp that has at least this age. */
  cutoff(age: Nanos, now: Nanos): Nanos {
    return this.#steps.reduceRight((cutoff, { from, to }) => cutoff < to ? cutoff - (to - from) : cutoff, now - age);
  }

  /** `openFrom` is where the step of a clock that is still unset begins. */
  toString(openFrom: Nanos | undefined = this.unsetSince): string {
    const open = this.unsetSince === undefined ? [] : [`${openFrom}-`];
    return [...this.#steps.map(({ from, to }) => `${from}-${to}`), ...open].join(",");
  }
}

/** Returns the latest timestamp that has expired under a limit on the age. */
export type ExpiredUpTo = (maxAge: Nanos) => Nanos;

/** Nothing has expired. */
export const NONE_EXPIRED: ExpiredUpTo = () => -1n;

/** Tells a store what to evict as it opens. On a cluster's node only the log decides that, not the node's own clock. */
export function expiredAtStart(record: { mode: string; clockSteps?: string } | undefined, now: Nanos): ExpiredUpTo {
  if (record?.mode === "clustered") return NONE_EXPIRED;
  const steps = new ClockSteps(record?.clockSteps ?? "", now);
  return (maxAge) => steps.cutoff(maxAge, now);
}
