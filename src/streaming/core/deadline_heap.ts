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
  /** The index that is checked for a stale entry next. */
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
    if (this.size > 2 * this.#pending.size + STALE_MAX) this.#dropStale();
    this.#push(sequence, deadline);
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

  /** Checks a few entries per call, and resumes where it has stopped. Duplicates of a live entry stay. */
  #dropStale(): void {
    for (let left = CHECKED_PER_ADD; left > 0 && this.size > 0; left--) {
      if (this.#checked >= this.size) this.#checked = 0;
      if (this.#isLive(this.#checked)) this.#checked++;
      else this.#removeAt(this.#checked);
    }
  }

  #push(sequence: Sequence, deadline: Millis): void {
    this.#deadlines.push(deadline);
    this.#sequences.push(sequence);
    this.#siftUp(this.size - 1);
  }

  #siftUp(i: number): void {
    for (let parent = (i - 1) >> 1; i > 0 && this.#precedes(i, parent); i = parent, parent = (i - 1) >> 1) {
      this.#swap(i, parent);
    }
  }

  #removeAt(i: number): void {
    this.#swap(i, this.size - 1);
    this.#deadlines.pop();
    this.#sequences.pop();
    if (i < this.size) this.#siftUp(i);
    for (let child = 2 * i + 1; child < this.size; i = child, child = 2 * i + 1) {
      if (child + 1 < this.size && this.#precedes(child + 1, child)) child++;
      if (!this.#precedes(child, i)) return;
      this.#swap(i, child);
    }
  }

  #precedes(i: number, j: number): boolean {
    const difference = this.#deadlines[i]! - this.#deadlines[j]!;
    return difference < 0 || (difference === 0 && this.#sequences[i]! < this.#sequences[j]!);
  }

  #swap(i: number, j: number): void {
    const deadline = this.#deadlines[i]!;
    const sequence = this.#sequences[i]!;
    this.#deadlines[i] = this.#deadlines[j]!;
    this.#sequences[i] = this.#sequences[j]!;
    this.#deadlines[j] = deadline;
    this.#sequences[j] = sequence;
  }
}
