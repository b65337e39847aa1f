/** The names and counters of consecutive subject ids. Growing, compacting or copying a page takes bounded time. */
import { type ByteRun, copyBytes, sameBytes } from "../../protocol/bytes/bytes.ts";
import { fromHalves, type Offset, type Sequence } from "../../protocol/units.ts";

export const PAGE_SHIFT = 12;
export const PAGE_ROWS = 1 << PAGE_SHIFT;

/**
 * The cells of a subject: the location and hash of its name, its message count, and its first and last sequence in two
 * cells each. An unused row has length 0, and its `START` is the next unused id of its page. Stream summaries store this layout, with
 * one list of unused ids for all pages.
 */
export const START = 0, LENGTH = 1, HASH = 2, COUNT = 3, FIRST = 4, LAST = 6, CELLS = 8;
const HALF = 2 ** 32;

const SMALLEST_ROWS = 16;
const SMALLEST_BYTES = 256;
const GROWTH = 1.5;
/** A larger name buffer shrinks when half of its names are deleted. */
const COMPACTED_FROM = 16 * 1024;

/** Every `at` is the index of a row's first cell. */
export class SubjectPage {
  cells: Uint32Array;
  /** Append-only, so a caller may keep a run of these bytes. */
  #bytes: Uint8Array;
  #used: Offset;
  /** The sum of the lengths of this page's names. */
  nameBytes = 0;
  /** The rows that have been in use, and the subjects in them. */
  rows = 0;
  size = 0;
  /** The first unused id among those rows; 0 if there is none. */
  free = 0;
  /** A view shares {@link cells}. */
  #isShared = false;

  /** The page never writes to `bytes`, which may hold the names of other pages too. */
  constructor(cells: Uint32Array = new Uint32Array(SMALLEST_ROWS * CELLS), bytes: Uint8Array = new Uint8Array(0)) {
    this.cells = cells;
    this.#bytes = bytes;
    this.#used = bytes.length;
  }

  /** Returns a page of rows that a summary has stored. `base` is the id of its first row. */
  static restored(cells: Uint32Array, bytes: Uint8Array, base: number): SubjectPage {
    const page = new SubjectPage(cells, bytes);
    page.rows = cells.length / CELLS;
    for (let row = page.rows - 1, at = row * CELLS; row >= 0 && base + row > 0; row--, at -= CELLS) {
      page.nameBytes += cells[at + LENGTH]!;
      if (page.isUsed(at)) page.size++;
      else [cells[at + START], page.free] = [page.free, base + row];
    }
    return page;
  }

  isUsed(at: number): boolean {
    return this.cells[at + LENGTH]! > 0 || this.cells[at + COUNT]! > 0;
  }

  /** Copies what the page shares with the other pages of a summary, so that their memory can be freed. */
  detach(): void {
    this.#isShared = true;
    this.#own();
    this.#growBytes(0);
  }

  /** Returns a view of the current names, unaffected by later changes. */
  share(): SubjectPage {
    this.#isShared = true;
    return new SubjectPage(this.cells, this.#bytes);
  }

  name(at: number): ByteRun {
    const start = this.cells[at + START] ?? 0;
    return { bytes: this.#bytes, start, end: start + (this.cells[at + LENGTH] ?? 0) };
  }

  holds(at: number, hash: number, bytes: Uint8Array, start: Offset, end: Offset): boolean {
    const { cells } = this;
    if (cells[at + HASH] !== hash) return false;
    const own = cells[at + START]!;
    return sameBytes(this.#bytes, own, own + cells[at + LENGTH]!, bytes, start, end);
  }

  /** Puts a subject without messages into an unused row. `isReused`: the row has held a subject before. */
  put(at: number, hash: number, { bytes, start, end }: ByteRun, isReused: boolean): void {
    if (at >= this.cells.length) this.#growCells();
    if (isReused) this.#own();
    if (this.#used + end - start > this.#bytes.length) this.#growBytes(end - start);
    const { cells } = this;
    cells.fill(0, at, at + CELLS);
    cells[at + START] = this.#used;
    cells[at + LENGTH] = end - start;
    cells[at + HASH] = hash;
    this.#used = copyBytes(bytes, start, end, this.#bytes, this.#used);
    this.nameBytes += end - start;
    this.size++;
  }

  /** `id` is that of the row. */
  clear(at: number, id: number): void {
    const cells = this.#own();
    this.nameBytes -= cells[at + LENGTH]!;
    cells[at + COUNT] = cells[at + LENGTH] = 0;
    cells[at + START] = this.free;
    this.free = id;
    this.size--;
    if (this.#used > COMPACTED_FROM && 2 * this.nameBytes < this.#used) this.#growBytes(0);
  }

  sequenceAt(cell: number): Sequence {
    return fromHalves(this.cells[cell]!, this.cells[cell + 1]!);
  }

  setSequence(cell: number, sequence: Sequence): void {
    this.cells[cell] = sequence;
    this.cells[cell + 1] = Math.floor(sequence / HALF);
  }

  /** Copies the names to `into` from `used` on, points `cells` at them, and returns where they end. */
  packNames(cells: Uint32Array, into: Uint8Array, used: Offset): Offset {
    for (let at = 0; at < cells.length; at += CELLS) {
      const length = cells[at + LENGTH]!;
      if (length === 0) continue;
      const start = cells[at + START]!;
      cells[at + START] = used;
      used = copyBytes(this.#bytes, start, start + length, into, used);
    }
    return used;
  }

  /** Copies the cells if a view shares them. It must be called before an existing name's cells change. */
  #own(): Uint32Array {
    if (this.#isShared) this.cells = this.cells.slice();
    this.#isShared = false;
    return this.cells;
  }

  #growCells(): void {
    const larger = new Uint32Array(Math.min(PAGE_ROWS, Math.ceil(this.cells.length / CELLS * GROWTH)) * CELLS);
    larger.set(this.cells);
    this.cells = larger;
    this.#isShared = false;
  }

  /** Reallocates the name buffer with space for `more` bytes. It drops the names of deleted subjects if that pays. */
  #growBytes(more: number): void {
    const isCompacted = this.#used - this.nameBytes > this.#used / 8;
    const kept = isCompacted ? this.nameBytes : this.#used;
    const bytes = new Uint8Array(Math.max(SMALLEST_BYTES, Math.ceil(kept * GROWTH) + more));
    if (isCompacted) this.#used = this.packNames(this.#own(), bytes, 0);
    else bytes.set(this.#bytes.subarray(0, kept));
    this.#bytes = bytes;
  }
}
