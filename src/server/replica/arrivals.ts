/** Tracks message arrival on the monotonic clock, so that a wall clock jump cannot expire recent messages. */
import type { ChannelStore } from "../../ports/store.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../protocol/units.ts";

/** The messages after `last` arrived at `at` or later. */
interface Mark {
  readonly at: Millis;
  readonly last: Sequence;
}

/** The number of marks per `maxAge`. */
const MARKS = 32;
/** The fraction by which a wall clock that is being adjusted may run faster than the monotonic clock. */
const DRIFT = 0.01;
const ROUNDING: Millis = 100;

export class Arrivals {
  /** In ascending order. Marks older than the channel's `maxAge` are dropped. */
  readonly #marks = new WeakMap<ChannelStore, Mark[]>();

  /** Records that messages are about to be appended after `last`. */
  record(channel: ChannelStore, last: Sequence, maxAge: Nanos, now: Millis): void {
    const age = millisFromNanos(maxAge);
    let marks = this.#marks.get(channel);
    if (marks === undefined) this.#marks.set(channel, marks = []);
    if (now - (marks.at(-1)?.at ?? -Infinity) < age / MARKS) return;
    while (marks.length > 0 && now - marks[0]!.at > age) marks.shift();
    marks.push({ at: now, last });
  }

  /** Returns the first sequence that is known to be younger than `maxAge`, or Infinity. */
  firstYounger(channel: ChannelStore, maxAge: Nanos, now: Millis): Sequence {
    const age = millisFromNanos(maxAge) * (1 - DRIFT) - ROUNDING;
    const mark = this.#marks.get(channel)?.find(({ at }) => now - at < age);
    return mark === undefined ? Infinity : mark.last + 1;
  }
}
