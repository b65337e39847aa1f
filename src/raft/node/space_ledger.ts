/** A leader's record of the disk space that its entries take, so that an old measurement of a node's disk stays usable. */
import { filesOf } from "../../protocol/disk_budget.ts";
import type { Operation } from "../../protocol/operations/operations.ts";

/** A mark is set after this many bytes. An answer is too high by less than that. */
const MARK_BYTES = 16 * 1024;
const MARKS_MAX = 32_768;
/** Files are counted for this many recent writes to different channels. A disk with eight times as many needs no count. */
const WRITES_MAX = 1_024;
export const AMPLE_FILES = 8 * WRITES_MAX;

interface Mark {
  readonly index: number;
  /** The space of the entries up to `index`. */
  readonly total: number;
}

export class SpaceLedger {
  #marks: Mark[];
  #total = 0;
  #markedTotal = 0;
  readonly #start: number;
  readonly #estimate: (from: number, to: number) => number;
  /** The estimates by index. A node reports the same one until it has applied more. */
  readonly #estimates = new Map<number, number>();

  /** The last write of each kind to each channel, oldest first. Many writes to one channel share a new slice. */
  readonly #writes = new Map<string, { readonly index: number; readonly files: number }>();

  /** The ledger begins after the entry `start`. `estimate` returns the space of earlier entries. */
  constructor(start: number, estimate: (from: number, to: number) => number) {
    this.#start = start;
    this.#marks = [{ index: start, total: 0 }];
    this.#estimate = estimate;
  }

  /** The entries that end at `index` take `bytes`. */
  add(index: number, bytes: number, operations: readonly Operation[] = []): void {
    for (const operation of operations) {
      const files = filesOf(operation);
      if (files === 0 || !("channel" in operation)) continue;
      const key = `${files} ${operation.channel}`;
      this.#writes.delete(key);
      this.#writes.set(key, { index, files });
      if (this.#writes.size > WRITES_MAX) this.#writes.delete(this.#writes.keys().next().value ?? key);
    }
    this.#total += bytes;
    if (this.#total - this.#markedTotal < MARK_BYTES) return;
    this.#markedTotal = this.#total;
    this.#marks.push({ index, total: this.#total });
    // Older marks are thinned out, which only makes the answers for them higher.
    if (this.#marks.length > MARKS_MAX) this.#marks = this.#marks.filter((_, i) => i % 2 === 0 || i > MARKS_MAX / 2);
  }

  /** Returns the space of the entries after `index`. */
  after(index: number): number {
    if (index < this.#start) return this.#total + this.#beforeStart(index);
    let [low, high] = [0, this.#marks.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.#marks[middle]?.index ?? Infinity) <= index) low = middle;
      else high = middle - 1;
    }
    return this.#total - (this.#marks[low]?.total ?? 0);
  }

  /** Returns the files that the entries after `index` may create. */
  filesAfter(index: number): number {
    return this.#writes.values().reduce((sum, write) => sum + (write.index > index ? write.files : 0), 0);
  }

  #beforeStart(index: number): number {
    const bytes = this.#estimates.get(index) ?? this.#estimate(index + 1, this.#start);
    if (this.#estimates.size > 16) this.#estimates.clear();
    this.#estimates.set(index, bytes);
    return bytes;
  }
}
