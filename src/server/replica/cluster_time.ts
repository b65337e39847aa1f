/**
 * The only source of time for a streaming server. The wall time, for timestamps and calendars, follows the time that a
 * cluster's clocks agree on, or a standalone server's own clock. If it is uncertain, timestamps take its latest value.
 *
 * The elapsed time continues from the replicated record on the monotonic clock. Until there is a record, as during an
 * upgrade from release 1.6.0, it is the wall time, and this node lists the steps itself.
 */
import type { Cancel, Clock, ClusterClock, TimeBounds, TimeReport } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { assert } from "../../protocol/assert.ts";
import { ClockSteps, EARLIEST_NOW } from "../../protocol/clock_steps.ts";
import {
  Ages,
  ANY_TIME,
  resumed,
  sinceOf,
  STEP_MIN,
  type TimeMark,
  type TimeRecord,
} from "../../protocol/elapsed_time.ts";
import { type Millis, type Nanos, nanosFromMillis } from "../../protocol/units.ts";

const SECOND: Nanos = 1_000_000_000n;

export interface ClusterTimeDependencies {
  readonly clock: Clock;
  readonly log: Log;
  /** Absent on a standalone server. */
  readonly cluster: Pick<Journal, "agreedTime" | "timeReports"> | undefined;
  /** The replicated record. */
  readonly recorded: () => TimeRecord | undefined;
  readonly isLeading: () => boolean;
  /** Whether all members and the store can keep a record. */
  readonly mayRecord: () => boolean;
  /** Differs from that of every other process, and has no spaces. */
  readonly author: string;
  /** What {@link ClusterTime.ownSteps} was before the restart. */
  readonly steps: string;
  /** The newest timestamp in the store. */
  readonly newest: Nanos;
}

export class ClusterTime implements ClusterClock {
  readonly #deps: ClusterTimeDependencies;
  /** Replaced by the stored ones at the first reading. */
  #steps = new ClockSteps("", 0n);
  /** The other members' reports, and the most steps that one of them has listed. */
  #reports: readonly TimeReport[] | undefined;
  #reportedSteps = this.#steps;
  /** The last reading; `undefined` until a cluster's node has heard a quorum. */
  #bounds: TimeBounds | undefined;
  /** The monotonic time of the last reading. The other times are relative to the monotonic clock, as the bounds are. */
  #at: Nanos;
  /** Replaces an unset clock: the last time that was known. */
  #lastKnown: Nanos;
  /** The wall time at the first reading, or an earlier one that a member has counted to. It measures the downtime. */
  #trusted: Nanos = 0n;
  #isSet = false;
  /** The record from which `#base`, the elapsed time, continues. */
  #record: TimeRecord | undefined;
  #base: Nanos = 0n;
  /** That record, with the downtime that this process has counted. */
  #resumed: TimeRecord | undefined;
  /** When the record was applied. */
  #recordAt: Nanos = 0n;
  #offset: Nanos = 0n;
  #elapsed: Nanos = 0n;

  constructor(deps: ClusterTimeDependencies) {
    this.#deps = deps;
    this.#at = nanosFromMillis(deps.clock.now());
    this.#lastKnown = deps.newest - this.#at;
  }

  /** The steps that this node has seen while there was no record. */
  get ownSteps(): string {
    return this.#read() === undefined ? this.#deps.steps : this.#steps.toString();
  }

  get mayRecord(): boolean {
    return this.#deps.recorded() !== undefined || this.#deps.mayRecord();
  }

  get reading(): TimeRecord {
    const wall = this.wall();
    const [record, elapsed] = [this.#resumed, this.#elapsed];
    const offset = record === undefined ? wall - elapsed : this.#offset;
    const past = record ?? this.#pastOfStore(wall);
    const highest = this.#isSet ? max(offset, past?.highest ?? offset) : past?.highest;
    // An unset clock is replaced by one that can look right.
    const isBehind = highest !== undefined && (!this.#isSet || offset < highest - STEP_MIN);
    const reading = {
      ...{ elapsed, offset, highest, author: this.#deps.author, steps: this.#stepsInForce.closed() },
      behindSince: isBehind ? past?.behindSince : undefined,
      delays: record?.delays ?? [],
    };
    return { ...reading, since: sinceOf(this.#record, reading) };
  }

  get report(): TimeReport {
    this.#read();
    const [record, own] = [this.#record, this.#steps.closed()];
    return {
      trusted: record?.highest === undefined ? undefined : this.#elapsed - this.#at + record.highest,
      steps: own.skipped > (record?.steps.skipped ?? 0n) ? own.toString() : "",
    };
  }

  /** When the youngest other member started, on the monotonic clock. */
  get latestStart(): Millis {
    return Math.max(...(this.#reports ?? []).map(({ startedAt = -Infinity }) => startedAt));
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

  agesIn({ timeMarks }: { readonly timeMarks: readonly TimeMark[] }): Ages {
    this.#read();
    const { since = 0n, delays = [] } = this.#resumed ?? {};
    return new Ages(timeMarks, { since, delays, steps: this.#stepsInForce }, this.#elapsed);
  }

  /** Before the first record, only the newest timestamp can show that the clock is behind an earlier one. */
  #pastOfStore(wall: Nanos): Pick<TimeRecord, "highest" | "behindSince"> | undefined {
    const [{ newest }, elapsed] = [this.#deps, this.#elapsed];
    return this.#isSet && newest - wall > STEP_MIN ? { highest: newest - elapsed, behindSince: elapsed } : undefined;
  }

  /** A node misses the steps during which it is down, so the longest list holds. */
  get #stepsInForce(): ClockSteps {
    return [this.#steps, this.#reportedSteps].reduce(
      (most, steps) => steps.skipped > most.skipped + STEP_MIN && steps.end <= this.#elapsed ? steps : most,
      this.#record?.steps ?? this.#steps,
    );
  }

  #read(): TimeBounds | undefined {
    const { clock, cluster, recorded } = this.#deps;
    const at = this.#at = nanosFromMillis(clock.now());
    const source = cluster === undefined ? exactly(clock.wall() - at) : cluster.agreedTime;
    if (source === undefined) return this.#bounds;
    const before = this.#bounds;
    const bounds = this.#bounds = source.earliest + at < EARLIEST_NOW ? this.#withoutUnset(source) : source;
    this.#lastKnown = bounds.earliest;
    this.#isSet = source.latest + at >= EARLIEST_NOW;
    const record = recorded();
    if (before === undefined) {
      this.#trusted = source.earliest;
      this.#steps = new ClockSteps(this.#deps.steps, bounds.earliest + at, this.#isSet && record === undefined);
    } else if (bounds.latest - before.latest > STEP_MIN) {
      const seconds = (bounds.latest - before.latest) / SECOND;
      this.#deps.log.warn(`The time went forward by ${seconds} s, which does not count toward any expiry`);
    }
    if (record === undefined) this.#listSteps(before ?? bounds, bounds);
    else if (record !== this.#record) this.#adopt(record, source.earliest);
    if (cluster?.timeReports !== this.#reports) this.#takeReports(cluster?.timeReports);
    if (record !== undefined) this.#advance(bounds.latest);
    return bounds;
  }

  /** Another leader's record replaces this node's own count, because that leader has stamped messages by it. */
  #adopt(record: TimeRecord, earliest: Nanos): void {
    if (record.author !== this.#deps.author) {
      this.#recordAt = this.#at;
      this.#resume(record, earliest < this.#trusted ? earliest : this.#trusted);
    } else {
      if (this.#record === undefined) this.#offset = record.offset;
      this.#resumed = record;
    }
    this.#record = record;
    this.#steps.unsetSince = undefined;
  }

  #resume(record: TimeRecord, trusted: Nanos): void {
    this.#resumed = resumed(record, trusted + this.#recordAt);
    this.#base = this.#resumed.elapsed - this.#recordAt;
    this.#elapsed = this.#base + this.#at;
    this.#offset = record.offset;
  }

  /** A member that has run longer may have seen a step that this node would take for downtime. */
  #takeReports(reports: readonly TimeReport[] | undefined): void {
    this.#reports = reports;
    this.#reportedSteps = new ClockSteps("", 0n);
    for (const { trusted = this.#trusted, steps: text } of reports ?? []) {
      const [record, steps] = [this.#record, new ClockSteps(text, ANY_TIME, false)];
      if (steps.skipped > this.#reportedSteps.skipped) this.#reportedSteps = steps;
      if (trusted > this.#trusted - STEP_MIN) continue;
      this.#trusted = trusted;
      if (record !== undefined && record.author !== this.#deps.author && !this.#deps.isLeading()) {
        this.#resume(record, trusted);
      }
    }
  }

  #advance(latest: Nanos): void {
    const at = this.#at;
    const deviation = latest - this.#base - this.#offset;
    if (deviation > STEP_MIN || -deviation > STEP_MIN) this.#offset += deviation;
    this.#elapsed = max(this.#elapsed, latest + at - this.#offset);
    assert(this.#elapsed <= this.#base + at + STEP_MIN, "the elapsed time is not ahead of the monotonic clock");
  }

  /** Bounds that merely narrow are no step. */
  #listSteps(before: TimeBounds, after: TimeBounds): void {
    const [steps, at] = [this.#steps, this.#at];
    if (before.earliest - after.earliest > STEP_MIN) steps.rewind(before.earliest - after.earliest);
    if (after.latest - before.latest > STEP_MIN) steps.skip(before.latest + at, after.latest + at);
    steps.unsetSince = this.#isSet ? undefined : steps.unsetSince ?? after.latest + at;
    this.#record = this.#resumed = undefined;
    this.#base = after.earliest;
    this.#elapsed = after.earliest + at;
  }

  #withoutUnset({ earliest, latest }: TimeBounds): TimeBounds {
    return { earliest: max(earliest, this.#lastKnown), latest: max(latest, this.#lastKnown) };
  }
}

function exactly(time: Nanos): TimeBounds {
  return { earliest: time, latest: time };
}

function max(a: Nanos, b: Nanos): Nanos {
  return a > b ? a : b;
}
