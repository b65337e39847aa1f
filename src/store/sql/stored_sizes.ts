/**
 * The sequences and sizes of a channel's messages, at four bytes each, so that limits are enforced without queries.
 * Appends and evictions since a mark can be rolled back.
 */
import type { Sequence } from "../../protocol/units.ts";

const RUN_SIZE = 16_384;
const FIRST_SIZE = 16;

/** Messages under consecutive sequences. */
interface Run {
  readonly first: Sequence;
  sizes: Uint32Array;
  count: number;
}

/** A rollback point. */
export interface SizesMark {
  /** The highest sequence, evicted or not. */
  readonly last: Sequence;
  readonly count: number;
  readonly bytes: number;
  readonly run: number;
  readonly at: number;
}

export class StoredSizes {
  count = 0;
  bytes = 0;
  #runs: Run[] = [];
  /** The first message that is not evicted: the run, and the place in it. */
  #run = 0;
  #at = 0;

  /** The lowest sequence there is; 0 when there is none. */
  get first(): Sequence {
    return this.count === 0 ? 0 : this.#runs[this.#run]!.first + this.#at;
  }

  /** The highest sequence there is; 0 when there is none. */
  get last(): Sequence {
    const newest = this.#runs.at(-1);
    return this.count === 0 ? 0 : newest!.first + newest!.count - 1;
  }

  /** `sequence` is above all others. */
  add(sequence: Sequence, size: number): void {
    let run = this.#runs.at(-1);
    if (run === undefined || run.count === RUN_SIZE || run.first + run.count !== sequence) {
      run = { first: sequence, sizes: new Uint32Array(FIRST_SIZE), count: 0 };
      this.#runs.push(run);
      if (this.count === 0) [this.#run, this.#at] = [this.#runs.length - 1, 0];
    }
    if (run.count === run.sizes.length) {
      const larger = new Uint32Array(Math.min(RUN_SIZE, 2 * run.count));
      larger.set(run.sizes);
      run.sizes = larger;
    }
    run.sizes[run.count++] = size;
    this.count++;
    this.bytes += size;
  }

  evictBefore(sequence: Sequence): void {
    while (this.count > 0) {
      const run = this.#runs[this.#run]!;
      const until = Math.min(run.count, sequence - run.first);
      for (; this.#at < until; this.#at++) {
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
      const kept = Math.max(0, Math.min(run.count, sequence - run.first + 1));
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
    const newest = this.#runs.length - 1;
    if (this.count === 0) [this.#run, this.#at] = [Math.max(0, newest), this.#runs[newest]?.count ?? 0];
  }

  mark(): SizesMark {
    const newest = this.#runs.at(-1);
    const last = newest === undefined ? 0 : newest.first + newest.count - 1;
    return { last, count: this.count, bytes: this.bytes, run: this.#run, at: this.#at };
  }

  /** Rolls back the appends and evictions since `mark`. {@link release} must not have been called since. */
  restore({ last, count, bytes, run, at }: SizesMark): void {
    this.forgetAfter(last);
    [this.count, this.bytes, this.#run, this.#at] = [count, bytes, run, at];
  }

  /** Frees what was evicted before `mark`. Returns the replacement for `mark`; all other marks become invalid. */
  release(mark: SizesMark): SizesMark {
    this.#runs.splice(0, mark.run);
    this.#run -= mark.run;
    return { ...mark, run: 0 };
  }

  clear(): void {
    this.#runs = [];
    this.count =
      this.bytes =
      this.#run =
      this.#at =
        0;
  }

  /** Returns the last sequence that a read from `sequence` reaches within these limits; below `sequence` if none. */
  reach(sequence: Sequence, bytes: number, messages: number): Sequence {
    let reached = sequence - 1;
    let [room, left] = [bytes, messages];
    for (let index = this.#runFrom(sequence); index < this.#runs.length; index++) {
      const run = this.#runs[index]!;
      for (let i = Math.max(0, sequence - run.first); i < run.count; i++) {
        room -= run.sizes[i]!;
        if (left-- <= 0 || (room < 0 && reached >= sequence)) return reached;
        reached = run.first + i;
      }
    }
    return reached;
  }

  /** The first run with messages at or above `sequence`. */
  #runFrom(sequence: Sequence): number {
    let [low, high] = [0, this.#runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const { first, count } = this.#runs[middle]!;
      if (first + count <= sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
