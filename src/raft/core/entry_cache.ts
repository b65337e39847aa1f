/** Caches consecutive entries at the end of the log. Entries can be dropped from both ends. */
import { assert } from "../../protocol/assert.ts";
import { type Entry, entryBytes } from "./messages.ts";

export class EntryCache {
  /** The slots before {@link #head} are empty. */
  #entries: (Entry | undefined)[] = [];
  #head = 0;
  /** The index of the first cached entry, or of the next one if the cache is empty. */
  #first: number;
  #bytes = 0;

  /** Creates an empty cache whose next entry has the index `first`. */
  constructor(first: number) {
    this.#first = first;
  }

  get first(): number {
    return this.#first;
  }

  /** The index after the last cached entry. */
  get end(): number {
    return this.#first + this.#entries.length - this.#head;
  }

  get bytes(): number {
    return this.#bytes;
  }

  at(index: number): Entry | undefined {
    return index < this.#first ? undefined : this.#entries[this.#head + index - this.#first];
  }

  push(entry: Entry): void {
    assert(entry.index === this.end, `entry ${entry.index} follows ${this.end - 1}`);
    this.#entries.push(entry);
    this.#bytes += entryBytes(entry);
  }

  /** Forgets the entries from `index` on. */
  dropFrom(index: number): void {
    if (index <= this.#first) return this.clear(index);
    while (this.end > index) this.#bytes -= entryBytes(this.#entries.pop()!);
  }

  /** Forgets the entries up to `index`. */
  dropThrough(index: number): void {
    if (index >= this.end) return this.clear(index + 1);
    while (this.#first <= index) {
      this.#bytes -= entryBytes(this.#entries[this.#head]!);
      this.#entries[this.#head++] = undefined;
      this.#first++;
    }
    if (this.#head > 64 && this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Empties the cache. The next entry has the index `first`. */
  clear(first: number): void {
    this.#entries = [];
    this.#head = 0;
    this.#first = first;
    this.#bytes = 0;
  }

  /**
   * Returns the cached entries from `from` to `to` that fit into `maxBytes`, but at least one. Returns `undefined` if
   * `from` is not cached.
   */
  slice(from: number, to: number, maxBytes: number): Entry[] | undefined {
    if (from < this.#first || from >= this.end) return undefined;
    const start = this.#head + from - this.#first;
    const stop = Math.min(this.#head + to - this.#first + 1, this.#entries.length);
    let end = start + 1;
    let bytes = entryBytes(this.#entries[start]!);
    while (end < stop) {
      bytes += entryBytes(this.#entries[end]!);
      if (bytes > maxBytes) break;
      end++;
    }
    return this.#entries.slice(start, end) as Entry[];
  }
}
