/** A Prometheus histogram of durations. An observation costs a short search and three additions. */

/** Upper bounds in seconds, from a fast fsync to a client's timeout. */
const SECONDS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

export class Histogram {
  /** One bucket per bound, plus one for larger values. The counts are not cumulative. */
  readonly buckets: Float64Array;
  count = 0;
  sum = 0;

  constructor(readonly bounds: readonly number[] = SECONDS) {
    this.buckets = new Float64Array(bounds.length + 1);
  }

  /** Records `times` observations of `seconds`. */
  add(seconds: number, times = 1): void {
    let i = 0;
    while (i < this.bounds.length && seconds > this.bounds[i]!) i++;
    this.buckets[i]! += times;
    this.count += times;
    this.sum += seconds * times;
  }
}
