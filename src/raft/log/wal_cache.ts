/** Caches the newest entries of the log, limited by count and by bytes. */
import { assert } from "../../protocol/assert.ts";

/** A stored entry. The caller defines `kind`, from 0 to 15. */
export interface WalEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: number;
  readonly payload: Uint8Array;
}

/** Enough for a follower that receives entries in batches. A small cache lets the allocator reuse memory quickly. */
const MAX_BYTES = 1024 * 1024;

export class WalCache {
  /** Consecutive entries. The slots before `#skip` are empty. */
  #entries: (WalEntry | undefined)[] = [];
  #skip = 0;
  #bytes = 0;
  readonly #maxEntries: number;

  constructor(maxEntries: number) {
    this.#maxEntries = maxEntries;
  }

  /** The oldest entry's index, or Infinity if the cache is empty. */
  get first(): number {
    return this.#entries[this.#skip]?.index ?? Infinity;
  }

  get(index: number): WalEntry | undefined {
    const first = this.#entries[this.#skip]?.index;
    return first === undefined || index < first ? undefined : this.#entries[this.#skip + index - first];
  }

  /** Adds the entry that follows the last one. */
  add(entry: WalEntry): void {
    if (this.#maxEntries === 0) return;
    const last = this.#entries.at(-1);
    assert(last === undefined || entry.index === last.index + 1, "cached entries are consecutive");
    this.#entries.push(entry);
    this.#bytes += entry.payload.length;
    while (this.#entries.length - this.#skip > this.#maxEntries || this.#bytes > MAX_BYTES) this.#dropFirst();
  }

  /** Forgets entries above `index`. */
  truncateAfter(index: number): void {
    while (this.#entries.length > this.#skip && this.#entries[this.#entries.length - 1]!.index > index) {
      this.#bytes -= this.#entries.pop()!.payload.length;
    }
  }

  /** Forgets entries up to `index`. */
  dropThrough(index: number): void {
    while (this.#entries.length > this.#skip && this.#entries[this.#skip]!.index <= index) this.#dropFirst();
  }

  clear(): void {
    this.#entries = [];
    this.#skip = 0;
    this.#bytes = 0;
  }

  #dropFirst(): void {
    this.#bytes -= this.#entries[this.#skip]!.payload.length;
    this.#entries[this.#skip++] = undefined;
    if (this.#skip * 2 < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#skip);
    this.#skip = 0;
  }
}
