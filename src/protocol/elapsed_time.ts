/**
 * The elapsed time, on which all lifetimes are measured. It advances while the server runs, ignores steps of the wall
 * clock, and is replicated state. It begins at the wall time, so the two are equal until a clock is wrong.
 *
 * Messages carry wall times, and the same wall time can occur twice. Each channel therefore has marks, which say by
 * sequence how far its timestamps are from the elapsed time. A channel has none while the clock has never stepped.
 */
import { ClockSteps } from "./clock_steps.ts";
import type { Nanos, Sequence } from "./units.ts";

/** A reading of the elapsed time, as the last `set time` operation has recorded it. */
export interface TimeRecord {
  readonly elapsed: Nanos;
  /** The wall time less the elapsed time. */
  readonly offset: Nanos;
  /** The elapsed time at which `offset` or `behindSince` last changed; 0 if neither has. */
  readonly since: Nanos;
  /** The greatest offset that a set clock has had; `undefined` if no clock was ever set. */
  readonly highest: Nanos | undefined;
  /** The elapsed time of a start whose clock was behind, so that its downtime is unknown, until a clock has caught up. */
  readonly behindSince: Nanos | undefined;
  /** In ascending order. */
  readonly delays: readonly Delay[];
  /** The process that took the reading. */
  readonly author: string;
  /** The steps that precede the first record. They apply to the messages before a channel's first mark. */
  readonly steps: ClockSteps;
}

/**
 * A start has counted the time `by` as downtime, but it may have passed before the clock was behind. So it does not count for
 * the marks from the elapsed time `from` to before `to`.
 */
export interface Delay {
  readonly from: Nanos;
  readonly to: Nanos;
  readonly by: Nanos;
}

/** The timestamps from sequence `first` up to the next mark are the elapsed time plus `offset`. */
export interface TimeMark {
  readonly first: Sequence;
  readonly offset: Nanos;
  /** The elapsed time of the mark. No earlier message is younger. */
  readonly at: Nanos;
}

/** A smaller change of the wall clock is an adjustment, which the elapsed time follows. */
export const STEP_MIN: Nanos = 1_000_000_000n;

/** A standalone server has metadata records for the marks, whose key is this and the first sequence. */
export const MARK_KEY_PREFIX = "time/";

/** A cutoff that every timestamp meets. */
export const ANY_TIME: Nanos = 2n ** 63n - 2n;

/** Beyond this many delays the oldest two are merged, which can only prolong lifetimes. */
const DELAYS_MAX = 16;
const NO_STEPS = new ClockSteps("", 0n);

export function encodeTimeRecord(record: TimeRecord): string {
  const { elapsed, offset, since, highest = "", behindSince = "", author, steps } = record;
  const delays = record.delays.map(({ from, to, by }) => `${from}-${to}+${by}`).join(",");
  return [elapsed, offset, since, highest, behindSince, delays, author, steps].join(" ");
}

/** Returns `undefined` for any text that {@link encodeTimeRecord} cannot have written, such as the empty one. */
export function decodeTimeRecord(text: string): TimeRecord | undefined {
  const match = /^(\d+) (-?\d+) (\d+) (-?\d+)? (\d+)? (\S*) (\S*) (\S*)$/.exec(text);
  if (match === null) return undefined;
  const [, elapsed = "", offset = "", since = "", highest, behindSince, delays = "", author = "", steps = ""] = match;
  return {
    ...{ elapsed: BigInt(elapsed), offset: BigInt(offset), since: BigInt(since), author },
    highest: highest === undefined ? undefined : BigInt(highest),
    behindSince: behindSince === undefined ? undefined : BigInt(behindSince),
    delays: [...delays.matchAll(/(\d+)-(\d+)\+(\d+)/g)].map(([, from = "", to = "", by = ""]) => {
      return { from: BigInt(from), to: BigInt(to), by: BigInt(by) };
    }),
    steps: new ClockSteps(steps, ANY_TIME, false),
  };
}

export function encodeTimeMarks(marks: readonly TimeMark[]): string {
  return marks.map(({ first, offset, at }) => `${first} ${offset} ${at}`).join(",");
}

export function decodeTimeMarks(text: string): TimeMark[] {
  return [...text.matchAll(/(\d+) (-?\d+) (\d+)/g)].map(([, first, offset = "", at = ""]) => {
    return { first: Number(first), offset: BigInt(offset), at: BigInt(at) };
  });
}

/**
 * Advances the record for a process that knows only the record and its clock. Downtime counts as far as the clock is
 * later than every earlier clock would be by now. A clock that is behind, or that was set right meanwhile, thus adds none.
 */
export function resumed(record: TimeRecord, wall: Nanos): TimeRecord {
  const { highest, behindSince: from } = record;
  if (highest === undefined) return record;
  const elapsed = wall - highest;
  if (elapsed < record.elapsed - STEP_MIN) return { ...record, behindSince: from ?? record.elapsed };
  if (elapsed <= record.elapsed) return record;
  if (from === undefined) return { ...record, elapsed };
  const delays = [...record.delays, { from, to: elapsed, by: elapsed - record.elapsed }];
  const [a, b] = delays;
  if (a && b && delays.length > DELAYS_MAX) {
    delays.splice(0, 2, { from: a.from, to: b.to, by: a.by > b.by ? a.by : b.by });
  }
  return { ...record, elapsed, behindSince: undefined, delays };
}

/** Returns the `since` of a reading that follows the record `before`. Every channel needs a new mark when it changes. */
export function sinceOf(before: TimeRecord | undefined, reading: Omit<TimeRecord, "since">): Nanos {
  const isSame = reading.offset === (before?.offset ?? 0n) && reading.behindSince === before?.behindSince;
  return isSame ? before?.since ?? 0n : reading.elapsed;
}

/** Whether two readings differ only in when and by whom they were taken. */
export function isSameClock(a: TimeRecord, b: TimeRecord): boolean {
  return a.offset === b.offset && a.highest === b.highest && a.behindSince === b.behindSince &&
    a.steps.skipped === b.steps.skipped;
}

/** Whether the elapsed time has always been the wall time. */
export function isRegular({ offset, since, highest, steps }: TimeRecord): boolean {
  return offset === 0n && since === 0n && highest === 0n && steps.end === 0n;
}

/** The ages of one channel's messages at the elapsed time `now`. No age exceeds the time that has really passed. */
export class Ages {
  readonly marks: readonly TimeMark[];
  readonly steps: ClockSteps;
  readonly #since: Nanos;

  /** `marks` are in ascending order. */
  constructor(
    marks: readonly TimeMark[],
    record: Pick<TimeRecord, "since" | "steps" | "delays"> | undefined,
    readonly now: Nanos,
  ) {
    const { since = 0n, steps = NO_STEPS, delays = [] } = record ?? {};
    const delayAt = (time: Nanos) => delays.find(({ from, to }) => time >= from && time < to)?.by ?? 0n;
    this.marks = delays.length === 0 ? marks : marks.map(({ first, offset, at }) => {
      return { first, offset: offset - delayAt(at), at: at + delayAt(at) };
    });
    this.steps = steps;
    this.#since = since + delayAt(since);
  }

  /** Returns the ages at another elapsed time. */
  at(now: Nanos = this.now): Ages {
    return now === this.now ? this : new Ages(this.marks, { since: this.#since, steps: this.steps, delays: [] }, now);
  }

  /** Returns the age of the message with this sequence and timestamp; at least 0. */
  of(sequence: Sequence, timestamp: Nanos): Nanos {
    const age = this.now - this.birthOf(sequence, timestamp);
    return age > 0n ? age : 0n;
  }

  /** Returns the elapsed time at which the message was stamped. */
  birthOf(sequence: Sequence, timestamp: Nanos): Nanos {
    const [birth, until] = [timestamp - this.offsetOf(sequence, timestamp), this.#until(this.#placeOf(sequence))];
    return birth < until ? birth : until;
  }

  /** Returns how far the clock that has stamped the message was ahead of the elapsed time. */
  offsetOf(sequence: Sequence, timestamp: Nanos): Nanos {
    return this.marks[this.#placeOf(sequence)]?.offset ?? timestamp - this.steps.movedPast(timestamp);
  }

  /** Returns the latest timestamp with which the message at `sequence` has at least this age. */
  cutoff(sequence: Sequence, age: Nanos): Nanos {
    const place = this.#placeOf(sequence);
    if (this.#until(place) <= this.now - age) return ANY_TIME;
    const mark = this.marks[place];
    return mark === undefined ? this.steps.cutoff(age, this.now) : this.now - age + mark.offset;
  }

  /** Returns the first sequence after `sequence` that has another mark, or Infinity. */
  nextMark(sequence: Sequence): Sequence {
    return this.marks[this.#placeOf(sequence) + 1]?.first ?? Infinity;
  }

  /** A mark ends with the next one, or with a later change of the server's offset. */
  #until(place: number): Nanos {
    return this.marks[place + 1]?.at ?? ((this.marks[place]?.at ?? 0n) < this.#since ? this.#since : ANY_TIME);
  }

  /** -1 before the first mark. */
  #placeOf(sequence: Sequence): number {
    let low = -1;
    for (let high = this.marks.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if ((this.marks[middle]?.first ?? Infinity) <= sequence) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/** Returns the latest timestamp that has expired under a limit on the age. */
export type ExpiredUpTo = (maxAge: Nanos) => Nanos;

/** Nothing has expired. */
export const NONE_EXPIRED: ExpiredUpTo = () => -1n;

/** Tells a store what to evict as it opens. It knows no marks, and on a cluster's node only the log decides. */
export function expiredAtStart(
  info: { readonly mode: string; readonly clockSteps?: string; readonly time?: string } | undefined,
  now: Nanos,
): ExpiredUpTo {
  const record = decodeTimeRecord(info?.time ?? "");
  const isKnown = record === undefined ? !info?.clockSteps : isRegular(record);
  return isKnown && info?.mode !== "clustered" ? (maxAge) => now - maxAge : NONE_EXPIRED;
}
