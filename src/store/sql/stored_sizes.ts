/**
 * The sequences and sizes of a channel's messages, so that limits are enforced without queries. A message takes four
 * bytes, or eight where there are gaps. Appends and evictions since a mark can be rolled back.
 */
import type { Sequence } from "../../protocol/units.ts";

const RUN_SIZE = 16_384;
const FIRST_SIZE = 16;
const OFFSET_MAX = 2 ** 32 - 1;

/** A rollback point: the range of the messages at that moment. */
export interface SizesMark {
  readonly first: Sequence;
  /** The highest sequence, evicted or not. */
  readonly last: Sequence;
}

export class StoredSizes {
  count = 0;
  bytes = 0;
  /** None is empty. */
  #runs: Run[] = [];
  /** The first message that is not evicted: the run, and the place in it. Without one, the end of the last run. */
  #run = 0;
  #at = 0;

  /** The lowest sequence there is; 0 when there is none. */
  get first(): Sequence {
    return this.count === 0 ? 0 : this.#runs[this.#run]!.sequenceAt(this.#at);
  }

  /** The highest sequence there is; 0 when there is none. */
  get last(): Sequence {
    return this.count === 0 ? 0 : this.#runs.at(-1)!.last;
  }

  /** `sequence` is above all others. */
  add(sequence: Sequence, size: number): void {
    let run = this.#runs.at(-1);
    if (run === undefined || !run.takes(sequence)) {
      this.#runs.push(run = new Run(sequence));
      if (this.count === 0) [this.#run, this.#at] = [this.#runs.length - 1, 0];
    }
    run.push(sequence, size);
    this.count++;
    this.bytes += size;
  }

  evictBefore(sequence: Sequence): void {
    while (this.count > 0) {
      const run = this.#runs[this.#run]!;
      for (const until = run.placeOf(sequence); this.#at < until; this.#at++) {
        this.count--;
        this.bytes -= run.sizes[this.#at]!;
      }
      if (this.#at < run.count) return;
      if (this.count > 0) [this.#run, this.#at] = [this.#run + 1, 0];
    }
  }

  forgetAfter(sequence: Sequence): void {
    while (this.#runs.length > 0) {
      const run = this.#runs.at(-1)!;
      const kept = run.placeOf(sequence + 1);
      const isFirst = this.#runs.length - 1 === this.#run;
      const live = isFirst ? this.#at : this.#runs.length - 1 < this.#run ? run.count : 0;
      for (let i = run.count - 1; i >= Math.max(kept, live); i--) {
        this.count--;
        this.bytes -= run.sizes[i]!;
      }
      run.count = kept;
      if (kept > 0) break;
      this.#runs.pop();
    }
    if (this.count === 0) this.#seek(Infinity);
  }

  /** Removes messages for good: no rollback restores them. `sequences` ascend. */
  remove(sequences: readonly Sequence[]): void {
    const first = this.first || Infinity;
    // The run before is included, so that sparse runs merge.
    const start = Math.max(0, this.#runFrom(sequences[0]!) - 1);
    const replaced = this.#runs.slice(start, this.#runFrom(sequences.at(-1)!) + 1);
    const runs: Run[] = [];
    let next = 0;
    for (const run of replaced) {
      for (let i = 0; i < run.count; i++) {
        const sequence = run.sequenceAt(i);
        while (sequences[next]! < sequence) next++;
        if (sequences[next] !== sequence) {
          if (runs.at(-1)?.takes(sequence) !== true) runs.push(new Run(sequence));
          runs.at(-1)!.push(sequence, run.sizes[i]!);
        } else if (sequence >= first) {
          this.count--;
          this.bytes -= run.sizes[i]!;
        }
      }
    }
    this.#runs.splice(start, replaced.length, ...runs);
    this.#seek(first);
  }

  mark(): SizesMark {
    const last = this.#runs.at(-1)?.last ?? 0;
    return { first: this.first || last + 1, last };
  }

  /** Rolls back the appends and evictions since `mark`. No later mark may have been released. */
  restore({ first, last }: SizesMark): void {
    this.forgetAfter(last);
    const evictedBefore = this.first || Infinity;
    this.visit(first, (sequence, size) => {
      if (sequence >= evictedBefore) return false;
      this.count++;
      this.bytes += size;
      return true;
    });
    this.#seek(first);
  }

  /** Frees what was evicted before `mark`, and returns it. Earlier marks become invalid. */
  release(mark: SizesMark): SizesMark {
    const freed = Math.min(this.#run, this.#runFrom(mark.first));
    this.#runs.splice(0, freed);
    this.#run -= freed;
    return mark;
  }

  clear(): void {
    this.#runs = [];
    this.count = this.bytes = 0;
    this.#seek(0);
  }

  /** Returns the last sequence that a read from `sequence` reaches within these limits; below `sequence` if none. */
  reach(sequence: Sequence, bytes: number, messages: number): Sequence {
    let reached = sequence - 1;
    let [bytesLeft, left] = [bytes, messages];
    this.visit(sequence, (each, size) => {
      if (left-- <= 0 || ((bytesLeft -= size) < 0 && reached >= sequence)) return false;
      reached = each;
      return true;
    });
    return reached;
  }

  /** Visits the messages from `from` on, evicted ones included, until `visitor` returns `false`. */
  visit(from: Sequence, visitor: (sequence: Sequence, size: number) => boolean): void {
    for (let index = this.#runFrom(from); index < this.#runs.length; index++) {
      const run = this.#runs[index]!;
      for (let i = run.placeOf(from); i < run.count; i++) if (!visitor(run.sequenceAt(i), run.sizes[i]!)) return;
    }
  }

  /** Makes the messages from `first` on the ones that are not evicted. */
  #seek(first: Sequence): void {
    this.#run = Math.max(0, Math.min(this.#runFrom(first), this.#runs.length - 1));
    this.#at = this.#runs[this.#run]?.placeOf(first) ?? 0;
  }

  /** The first run with messages at or above `sequence`. */
  #runFrom(sequence: Sequence): number {
    let [low, high] = [0, this.#runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#runs[middle]!.last < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Messages in ascending order. */
class Run {
  sizes = new Uint32Array(FIRST_SIZE);
  count = 0;
  /** Each sequence minus `first`; `undefined` while they are consecutive. */
  #offsets: Uint32Array | undefined;

  constructor(readonly first: Sequence) {}

  get last(): Sequence {
    return this.sequenceAt(this.count - 1);
  }

  sequenceAt(place: number): Sequence {
    return this.first + (this.#offsets === undefined ? place : this.#offsets[place]!);
  }

  /** Returns the place of the first message at or above `sequence`, or `count`. */
  placeOf(sequence: Sequence): number {
    if (this.#offsets === undefined) return Math.max(0, Math.min(this.count, sequence - this.first));
    let [low, high] = [0, this.count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.sequenceAt(middle) < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  takes(sequence: Sequence): boolean {
    return this.count < RUN_SIZE && sequence - this.first <= OFFSET_MAX;
  }

  push(sequence: Sequence, size: number): void {
    if (this.count === this.sizes.length) {
      this.sizes = doubled(this.sizes);
      this.#offsets &&= doubled(this.#offsets);
    }
    if (sequence !== this.first + this.count) this.#offsets ??= this.sizes.map((_, place) => place);
    if (this.#offsets !== undefined) this.#offsets[this.count] = sequence - this.first;
    this.sizes[this.count++] = size;
  }
}

function doubled(numbers: Uint32Array): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(2 * numbers.length);
  larger.set(numbers);
  return larger;
}
