/**
 * The only source of wall time for a streaming server: every timestamp, and every age that can remove or trigger
 * something. It follows the time that a cluster's clocks agree on, or a standalone server's own clock.
 *
 * Invariant: an age never exceeds the time that has really passed. If the time is uncertain, timestamps take its latest
 * possible value and ages its earliest. If it steps forward, the skipped interval does not count toward ages.
 */
import type { Cancel, Clock, ClusterClock, TimeBounds } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { ClockSteps, EARLIEST_NOW } from "../../protocol/clock_steps.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../../protocol/units.ts";

const SECOND: Nanos = 1_000_000_000n;
/** A smaller change against the monotonic clock is an adjustment, not a step. */
const STEP_MIN: Nanos = SECOND;

export interface ClusterTimeDependencies {
  readonly clock: Clock;
  readonly log: Log;
  /** Absent on a standalone server. */
  readonly cluster: Pick<Journal, "agreedTime"> | undefined;
  /** What {@link ClusterTime.record} was before the restart. */
  readonly record: string;
  /** The newest timestamp in the store. */
  readonly newest: Nanos;
}

export class ClusterTime implements ClusterClock {
  readonly #deps: ClusterTimeDependencies;
  /** Replaced by the recorded ones at the first reading. */
  #steps = new ClockSteps("", 0n);
  /** The last reading; `undefined` until a cluster's node has heard a quorum. */
  #bounds: TimeBounds | undefined;
  /** Replaces an unset clock: the last time that was known, relative to the monotonic clock as the bounds are. */
  #lastKnown: Nanos;
  /** The monotonic time of the last reading. */
  #at: Nanos;

  constructor(deps: ClusterTimeDependencies) {
    this.#deps = deps;
    this.#at = nanosFromMillis(deps.clock.now());
    this.#lastKnown = deps.newest - this.#at;
    this.#read();
  }

  /** What the next process needs to compute the same ages. */
  get record(): string {
    return this.#read() === undefined ? this.#deps.record : this.#steps.toString();
  }

  get stepsEnd(): Nanos {
    this.#read();
    return this.#steps.end;
  }

  get stepsSoFar(): string {
    const now = this.wall();
    return this.#steps.toString(now);
  }

  now(): Millis {
    return this.#deps.clock.now();
  }

  wakeAt(at: Millis, wake: () => void): Cancel {
    return this.#deps.clock.wakeAt(at, wake);
  }

  soon(run: () => void): void {
    this.#deps.clock.soon(run);
  }

  wall(): Nanos {
    const bounds = this.#read();
    return bounds === undefined ? this.#deps.clock.wall() : bounds.latest + this.#at;
  }

  earliest(): Nanos {
    const bounds = this.#read();
    return bounds === undefined ? 0n : bounds.earliest + this.#at;
  }

  ageOf(timestamp: Nanos): Nanos {
    const now = this.earliest();
    return this.#steps.ageOf(timestamp, now);
  }

  cutoff(age: Nanos): Nanos {
    const now = this.earliest();
    return this.#steps.cutoff(age, now);
  }

  /** Whether ages up to `age` are simply the difference to {@link wall}. */
  isSteadyFor(age: Nanos): boolean {
    const bounds = this.#read();
    return bounds !== undefined && bounds.earliest === bounds.latest &&
      bounds.latest + this.#at - age >= this.#steps.end;
  }

  #read(): TimeBounds | undefined {
    const { clock, cluster } = this.#deps;
    const at = this.#at = nanosFromMillis(clock.now());
    const source = cluster === undefined ? exactly(clock.wall() - at) : cluster.agreedTime;
    if (source === undefined || source === this.#bounds) return this.#bounds;
    const isUnset = source.earliest + at < EARLIEST_NOW;
    const bounds = isUnset ? this.#withoutUnset(source) : source;
    this.#lastKnown = bounds.earliest;
    const isSet = source.latest + at >= EARLIEST_NOW;
    if (this.#bounds === undefined) this.#steps = new ClockSteps(this.#deps.record, bounds.earliest + at, isSet);
    else this.#recordStep(this.#bounds, bounds);
    this.#steps.unsetSince = isSet ? undefined : this.#steps.unsetSince ?? bounds.latest + at;
    return this.#bounds = bounds;
  }

  #withoutUnset({ earliest, latest }: TimeBounds): TimeBounds {
    return { earliest: max(earliest, this.#lastKnown), latest: max(latest, this.#lastKnown) };
  }

  /** Bounds that merely narrow are no step. */
  #recordStep(before: TimeBounds, after: TimeBounds): void {
    const [forward, back] = [after.latest - before.latest, before.earliest - after.earliest];
    if (back > STEP_MIN) this.#steps.rewind(back);
    if (forward <= STEP_MIN) return;
    this.#steps.skip(before.latest + this.#at, after.latest + this.#at);
    this.#deps.log.warn(`The time went forward by ${forward / SECOND} s, which does not count toward any expiry`);
  }
}

function exactly(time: Nanos): TimeBounds {
  return { earliest: time, latest: time };
}

function max(a: Nanos, b: Nanos): Nanos {
  return a > b ? a : b;
}
