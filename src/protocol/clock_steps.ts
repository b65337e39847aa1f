/**
 * The intervals that a server's time has skipped before it had a record of the elapsed time, as release 1.6.0 lists them
 * on each node. They do not count toward the age of anything that was stamped earlier.
 */
import type { Nanos } from "./units.ts";

/**
 * The start of 2025, before this program was written. A clock that shows an earlier time, as one without a battery may,
 * is unset.
 */
export const EARLIEST_NOW: Nanos = 1_735_689_600_000_000_000n;
/** Beyond this many steps the oldest is dropped. */
const STEPS_MAX = 64;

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

  /** Where the latest step ends; 0 if there is none. Later timestamps age with the time. */
  get end(): Nanos {
    return this.#steps.at(-1)?.to ?? 0n;
  }

  get all(): readonly Readonly<Step>[] {
    return this.#steps;
  }

  /** The sum of the steps. */
  get skipped(): Nanos {
    return this.#steps.reduce((sum, { from, to }) => sum + to - from, 0n);
  }

  /** Returns the steps without the open step of an unset clock. */
  closed(): ClockSteps {
    if (this.unsetSince === undefined) return this;
    const copy = new ClockSteps("", 0n);
    for (const { from, to } of this.#steps) copy.skip(from, to);
    return copy;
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

  /** Returns the timestamp that has the same age on a server without these steps. The order of timestamps is kept. */
  movedPast(timestamp: Nanos): Nanos {
    return this.#steps.reduce((time, { from, to }) => {
      return to <= timestamp ? time : time + to - (from > timestamp ? from : timestamp);
    }, timestamp);
  }

  /** Returns the latest timestamp that has at least this age. */
  cutoff(age: Nanos, now: Nanos): Nanos {
    return this.#steps.reduceRight((cutoff, { from, to }) => cutoff < to ? cutoff - (to - from) : cutoff, now - age);
  }

  toString(): string {
    const open = this.unsetSince === undefined ? [] : [`${this.unsetSince}-`];
    return [...this.#steps.map(({ from, to }) => `${from}-${to}`), ...open].join(",");
  }
}
