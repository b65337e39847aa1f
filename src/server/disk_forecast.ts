/**
 * Predicts when a disk is full. It follows the low-water mark of the free space, which logs that grow and are compacted
 * leave level. The mark must fall in each of the last intervals, so a single burst predicts nothing.
 */
import type { Millis } from "../protocol/units.ts";

const INTERVAL: Millis = 5 * 60_000;
const INTERVALS = 3;
/** More free space than this above the mark is no compaction: data was purged, or the disk enlarged. */
const FREED_BYTES = 512 * 1024 * 1024;

/** A bounded log grows until its first slice is removed. Less growth than this, or this share of the space, may be that. */
const SETTLING_BYTES = 128 * 1024 * 1024, SETTLING_SHARE = 1 / 4;

export class DiskForecast {
  #start = 0;
  #low = Infinity;
  #marks: { readonly at: Millis; readonly low: number }[] = [];

  observe(free: number, now: Millis): void {
    if (free - this.#low > Math.min(FREED_BYTES, this.#low)) [this.#low, this.#marks] = [free, []];
    if (this.#marks.length === 0) this.#start = free;
    this.#low = Math.min(this.#low, free);
    if (now - (this.#marks.at(-1)?.at ?? -Infinity) < INTERVAL) return;
    this.#marks = [...this.#marks.slice(-INTERVALS), { at: now, low: this.#low }];
  }

  /** At the slowest growth of those intervals; `Infinity` without growth. */
  get timeLeft(): Millis {
    if (this.#start - this.#low < Math.min(SETTLING_BYTES, SETTLING_SHARE * this.#start)) return Infinity;
    const rates = this.#marks.flatMap(({ at, low }, i) => {
      const next = this.#marks[i + 1];
      return next === undefined ? [] : [(low - next.low) / (next.at - at)];
    });
    const rate = rates.length < INTERVALS ? 0 : Math.min(...rates);
    return rate > 0 ? this.#low / rate : Infinity;
  }
}
