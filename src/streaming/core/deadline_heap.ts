/**
 * The ack deadlines of one consumer, earliest first. Delayed NAKs and backoff make deadlines arrive in any order.
 *
 * Entries are never removed singly. An entry is live while `pending` holds the same deadline for its sequence; the
 * others are dropped when they reach the top, or when they outnumber the live ones.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** Stale entries that are tolerated beyond the number of pending messages. */
const STALE_MAX = 1_024;
/** Dropping more stale entries in one call would stall the server. */
const DROPPED_AT_ONCE = 2_048;

export class DeadlineHeap {
  readonly #pending: ReadonlyMap<Sequence, Millis>;
  /** A binary min-heap over (deadline, sequence), in two parallel arrays. */
  #deadlines: Millis[] = [];
  #sequences: Sequence[] = [];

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

  /** The earliest live deadline; `Infinity` if there is none. Many stale entries give an earlier time instead. */
  get next(): Millis {
    for (let left = DROPPED_AT_ONCE; left > 0 && this.size > 0 && !this.#isLive(0); left--) this.#pop();
    return this.#deadlines[0] ?? Infinity;
  }

  /** Removes at most `limit` messages whose deadline has passed, and returns them in stream order. */
  takeExpired(now: Millis, limit: number): Sequence[] {
    const expired = new Set<Sequence>();
    while (expired.size < limit && this.next <= now && this.#isLive(0)) {
      expired.add(this.#sequences[0]!);
      this.#pop();
    }
    return [...expired].sort((a, b) => a - b);
  }

  #isLive(i: number): boolean {
    return this.#pending.get(this.#sequences[i]!) === this.#deadlines[i];
  }

  #dropStale(): void {
    const live = new Map<Sequence, Millis>();
    for (let i = 0; i < this.size; i++) if (this.#isLive(i)) live.set(this.#sequences[i]!, this.#deadlines[i]!);
    this.#deadlines = [];
    this.#sequences = [];
    for (const [sequence, deadline] of live) this.#push(sequence, deadline);
  }

  #push(sequence: Sequence, deadline: Millis): void {
    let i = this.size;
    this.#deadlines.push(deadline);
    this.#sequences.push(sequence);
    for (let parent = (i - 1) >> 1; i > 0 && this.#precedes(i, parent); i = parent, parent = (i - 1) >> 1) {
      this.#swap(i, parent);
    }
  }

  #pop(): void {
    this.#swap(0, this.size - 1);
    this.#deadlines.pop();
    this.#sequences.pop();
    for (let i = 0, child = 1; child < this.size; i = child, child = 2 * i + 1) {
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
