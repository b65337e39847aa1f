/** Computes the rates of counters. Samples are taken only while a status page is open. */
import type { Millis } from "../../protocol/units.ts";

/** The minimum time between two stored samples. */
const SPAN: Millis = 5_000;
/** An older sample is not used as a baseline. */
const TOO_OLD: Millis = 30_000;

interface Sample {
  readonly at: Millis;
  readonly counts: ReadonlyMap<string, number>;
}

/** Returns a counter's increase per second, or `undefined` while there is no baseline. */
export type RateOf = (name: string) => number | undefined;

export class Rates {
  #before: Sample | undefined;
  #latest: Sample | undefined;

  /** Records the current counts. */
  of(counts: ReadonlyMap<string, number>, now: Millis): RateOf {
    const age = now - (this.#latest?.at ?? -Infinity);
    if (this.#latest === undefined || age >= SPAN) {
      this.#before = age > TOO_OLD ? undefined : this.#latest;
      this.#latest = { at: now, counts };
    }
    const before = this.#before ?? this.#latest;
    const seconds = (now - before.at) / 1_000;
    if (seconds < 0.1) return () => undefined;
    return (name) => {
      const count = counts.get(name);
      if (count === undefined) return undefined;
      // A new counter starts at zero, and a reset counter must not give a negative rate.
      return Math.max(0, count - (before.counts.get(name) ?? 0)) / seconds;
    };
  }
}
