/**
 * The ack deadlines of one consumer, earliest first. Delayed NAKs and backoff make deadlines arrive in any order.
 *
 * An ack does not touch the heap. An entry is live while `pending` holds the same deadline for its sequence; the others
 * are dropped when they reach the top, or gradually while they outnumber the live ones.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** Stale entries that are tolerated beyond the number of pending messages. */
const STALE_MAX = 1_024;
/** Dropping more stale entries in one call would stall the server. */
const DROPPED_AT_ONCE = 2_048;
/** Half of the entries are stale while they are checked, so on average this removes more than one per addition. */
const CHECKED_PER_ADD = 4;

export class DeadlineHeap {
  readonly #pending: ReadonlyMap<Sequence, Millis>;
  /** A binary min-heap over (deadline, sequence), in two parallel arrays. */
  readonly #deadlines: Millis[] = [];
  readonly #sequences: Sequence[] = [];
  /** The index that was checked for a stale entry last. */
  #checked = 0;

  constructor(pending: ReadonlyMap<Sequence, Millis>) {
    this.#pending = pending;
  }

  /** The number of entries, stale ones included. */
  get size(): number {
    return this.#deadlines.length;
  }

  /** Precondition: `pending` already maps `sequence` to `deadline`. */
  add(sequence: Sequence, deadline: Millis): void {
    if (this.#deadlines.length > 2 * this.#pending.size + STALE_MAX) this.#dropStale();
    this.#place(this.#deadlines.length, sequence, deadline);
  }

  clear(): void {
    if (this.size > 0) this.#deadlines.length = this.#sequences.length = this.#checked = 0;
  }

  /** Precondition: the deadlines in `pending` have moved by the same time. */
  shift(by: Millis): void {
    for (let i = 0; i < this.size; i++) this.#deadlines[i]! += by;
  }

  /** The earliest live deadline; `Infinity` if there is none. Many stale entries give an earlier time instead. */
  get next(): Millis {
    for (let left = DROPPED_AT_ONCE; left > 0 && this.size > 0 && !this.#isLive(0); left--) this.#removeAt(0);
    return this.#deadlines[0] ?? Infinity;
  }

  /** Removes at most `limit` messages whose deadline has passed, and returns them in stream order. */
  takeExpired(now: Millis, limit: number): Sequence[] {
    const expired = new Set<Sequence>();
    while (expired.size < limit && this.next <= now && this.#isLive(0)) {
      expired.add(this.#sequences[0]!);
      this.#removeAt(0);
    }
    return [...expired].sort((a, b) => a - b);
  }

  #isLive(i: number): boolean {
    return this.#pending.get(this.#sequences[i]!) === this.#deadlines[i];
  }

  /**
   * Checks a few entries per call, and resumes where it has stopped. Duplicates of a live entry stay. It goes from the
   * leaves to the root, because most removals then move next to nothing, and one at the root moves a whole path.
   */
  #dropStale(): void {
    const deadlines = this.#deadlines;
    for (let left = CHECKED_PER_ADD; left > 0 && deadlines.length > 0; left--) {
      const i = this.#checked = (Math.min(this.#checked, deadlines.length) || deadlines.length) - 1;
      if (!this.#isLive(i)) this.#removeAt(i);
    }
  }

  #removeAt(i: number): void {
    const deadline = this.#deadlines.pop()!;
    const sequence = this.#sequences.pop()!;
    if (i < this.#deadlines.length) this.#place(i, sequence, deadline);
  }

  /** Fills the free index `i` with an entry, which moves up or down to where it belongs. */
  #place(i: number, sequence: Sequence, deadline: Millis): void {
    const deadlines = this.#deadlines;
    const sequences = this.#sequences;
    for (let parent = (i - 1) >> 1; i > 0 && !this.#precedes(parent, sequence, deadline); parent = (i - 1) >> 1) {
      deadlines[i] = deadlines[parent]!;
      sequences[i] = sequences[parent]!;
      i = parent;
    }
    for (let child = 2 * i + 1; child < deadlines.length; child = 2 * i + 1) {
      if (child + 1 < deadlines.length && !this.#precedes(child, sequences[child + 1]!, deadlines[child + 1]!)) child++;
      if (!this.#precedes(child, sequence, deadline)) break;
      deadlines[i] = deadlines[child]!;
      sequences[i] = sequences[child]!;
      i = child;
    }
    deadlines[i] = deadline;
    sequences[i] = sequence;
  }

  /** Whether the entry at `i` may come before this one. */
  #precedes(i: number, sequence: Sequence, deadline: Millis): boolean {
    const own = this.#deadlines[i]!;
    return own < deadline || (own === deadline && this.#sequences[i]! <= sequence);
  }
}
