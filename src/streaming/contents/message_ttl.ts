/** The expiry times of messages that have a TTL of their own. */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** Entries of removed messages are dropped when there are this many more than twice the live messages. */
const SURPLUS = 1_000;

interface Messages {
  readonly size: number;
  has(sequence: Sequence): boolean;
}

export class MessageExpiries {
  /** May include messages that were removed in the meantime. */
  readonly #times = new Map<Sequence, Millis>();
  /** A binary min-heap by time. An entry that differs from `#times` is stale. */
  readonly #heapTimes: Millis[] = [];
  readonly #heapSequences: Sequence[] = [];
  /** Messages that were found due. They stay here until their removal is committed. */
  readonly #due = new Set<Sequence>();

  /** `live`: the stream's messages. */
  add(sequence: Sequence, at: Millis, live: Messages): void {
    this.#times.set(sequence, at);
    this.#push(sequence, at);
    if (this.#heapTimes.length <= 2 * live.size + SURPLUS) return;
    this.#heapTimes.length = this.#heapSequences.length = 0;
    for (const [each, time] of this.#times) {
      if (!live.has(each)) this.delete(each);
      else if (!this.#due.has(each)) this.#push(each, time);
    }
  }

  has(sequence: Sequence): boolean {
    return this.#times.has(sequence);
  }

  /** No message is due before this wall time. */
  get next(): Millis {
    return this.#due.size > 0 ? 0 : this.#heapTimes[0] ?? Infinity;
  }

  delete(sequence: Sequence): void {
    if (this.#times.delete(sequence)) this.#due.delete(sequence);
  }

  /** Returns up to `most` messages that are due at the wall time `now`, in ascending order. */
  due(now: Millis, most = Infinity): Sequence[] {
    while (this.#due.size < most && (this.#heapTimes[0] ?? Infinity) <= now) {
      const sequence = this.#heapSequences[0]!;
      if (this.#times.get(sequence) === this.#heapTimes[0]) this.#due.add(sequence);
      this.#pop();
    }
    return [...this.#due].filter((sequence) => this.#times.get(sequence)! <= now).sort((a, b) => a - b);
  }

  /** Pairs of sequence and time. */
  get pairs(): number[] {
    const pairs: number[] = [];
    for (const [sequence, at] of this.#times) pairs.push(sequence, at);
    return pairs;
  }

  #push(sequence: Sequence, at: Millis): void {
    let place = this.#heapTimes.length;
    for (let parent; place > 0 && this.#heapTimes[parent = (place - 1) >> 1]! > at; place = parent) {
      this.#put(place, this.#heapSequences[parent]!, this.#heapTimes[parent]!);
    }
    this.#put(place, sequence, at);
  }

  #pop(): void {
    const times = this.#heapTimes;
    const at = times.pop()!;
    const sequence = this.#heapSequences.pop()!;
    if (times.length === 0) return;
    let place = 0;
    for (let child = 1; child < times.length; child = 2 * place + 1) {
      if (child + 1 < times.length && times[child + 1]! < times[child]!) child++;
      if (times[child]! >= at) break;
      this.#put(place, this.#heapSequences[child]!, times[child]!);
      place = child;
    }
    this.#put(place, sequence, at);
  }

  #put(place: number, sequence: Sequence, at: Millis): void {
    this.#heapTimes[place] = at;
    this.#heapSequences[place] = sequence;
  }
}
