/** A page of the rows in `message_rows.ts`. */
import { pieceOf, type PieceReader } from "../../protocol/bytes/pieces.ts";
import type { Sequence } from "../../protocol/units.ts";

export const PAGE_ROWS = 4096;
export const SMALLEST_PAGE = 16;

/**
 * The cells of a row: the subject id (0 in an empty row), the size, and the distance to the subject's next message (0
 * if there is none).
 */
export const SUBJECT = 0;
export const SIZE = 1;
export const NEXT = 2;
export const CELLS = 3;

/** The number of header values per page in `MessageRows.pieces`. */
export const MEASURES = 5;

/** A page caches its counts for this many filters. */
const COUNTS_MAX = 8;

export interface RowFilter {
  /** Filters with the same key accept the same subjects. */
  readonly key: string;
  accepts(subject: number): boolean;
}

export class Page {
  /** {@link CELLS} numbers per row. */
  cells: Uint32Array;
  /** Each row's sequence minus `base`; `undefined` if the sequences are consecutive. */
  #offsets: Uint32Array | undefined;
  /** Rows in use, empty ones included. */
  used = 0;
  /** The number of live rows, and the index of the first one. */
  left = 0;
  #first = 0;
  /** A view shares `cells`, so only {@link NEXT} may change in the existing rows without a copy. */
  #isShared = false;
  /** The live rows that filters accept, by their keys. Every change discards it. */
  #counts: Map<string, number> | undefined;

  /** `base`: the sequence of the first row. */
  constructor(readonly base: Sequence, rows: number) {
    this.cells = new Uint32Array(rows * CELLS);
  }

  share(): Page {
    const shared = new Page(this.base, 0);
    shared.cells = this.cells;
    shared.#offsets = this.#offsets;
    shared.used = this.used;
    shared.left = this.left;
    shared.#first = this.#first;
    this.#isShared = true;
    return shared;
  }

  #own(): void {
    if (this.#isShared) this.cells = this.cells.slice();
    this.#isShared = false;
  }

  get memory(): number {
    return this.cells.byteLength + (this.#offsets?.byteLength ?? 0);
  }

  get measures(): number[] {
    return [this.base, this.used, this.left, this.#first, this.#offsets === undefined ? 0 : 1];
  }

  *pieces(): Iterable<Uint8Array> {
    yield pieceOf(this.cells.subarray(0, this.used * CELLS));
    if (this.#offsets !== undefined) yield pieceOf(this.#offsets.subarray(0, this.used));
  }

  static fromPieces(measures: Float64Array, pieces: PieceReader): Page {
    const [base, used, left, first, hasOffsets] = measures as unknown as [number, number, number, number, number];
    const page = new Page(base, 0);
    page.cells = pieces.words();
    if (hasOffsets > 0) page.#offsets = pieces.words();
    page.used = used;
    page.left = left;
    page.#first = first;
    return page;
  }

  push(sequence: Sequence, subject: number, size: number, next: number): void {
    const row = this.used;
    if (row * CELLS === this.cells.length) this.#grow(row < PAGE_ROWS ? Math.min(PAGE_ROWS, row * 2) : row * 2);
    const offset = sequence - this.base;
    if (this.#offsets === undefined && offset !== row) {
      this.#offsets = new Uint32Array(this.cells.length / CELLS).map((_, i) => i);
    }
    if (this.#offsets !== undefined) this.#offsets[row] = offset;
    this.used++;
    this.#write(row, subject, size, next);
  }

  /** Drops the rows from `sequence` on. They are empty: a rollback freed their sequences for reuse. */
  forgetFrom(sequence: Sequence): void {
    if (this.last < sequence) return;
    this.#own();
    while (this.last >= sequence) this.used--;
  }

  #write(row: number, subject: number, size: number, next: number): void {
    const at = row * CELLS;
    this.cells[at + SUBJECT] = subject;
    this.cells[at + SIZE] = size;
    this.cells[at + NEXT] = next;
    this.left++;
    this.#counts = undefined;
  }

  #grow(rows: number): void {
    const cells = new Uint32Array(rows * CELLS);
    cells.set(this.cells);
    this.cells = cells;
    if (this.#offsets === undefined) return;
    const offsets = new Uint32Array(rows);
    offsets.set(this.#offsets);
    this.#offsets = offsets;
  }

  /** Returns `false` if the message's empty row no longer exists. */
  putBack(sequence: Sequence, subject: number, size: number): boolean {
    const row = this.rowFrom(sequence);
    if (row === this.used || this.sequenceAt(row) !== sequence) return false;
    this.#own();
    this.#write(row, subject, size, 0);
    this.#first = Math.min(this.#first, row);
    return true;
  }

  clear(row: number): void {
    this.#own();
    this.cells[row * CELLS + SUBJECT] = 0;
    this.left--;
    this.#counts = undefined;
    if (this.left > 0) { while (this.cells[this.#first * CELLS] === 0) this.#first++; }
  }

  /** Counts the live rows from `from` on; with a filter, those that it accepts. */
  count(from: Sequence, filter: RowFilter | undefined): number {
    if (from > this.base) return this.#countRows(this.rowFrom(from), filter);
    if (filter === undefined) return this.left;
    let count = this.#counts?.get(filter.key);
    if (count !== undefined) return count;
    if (this.#counts === undefined || this.#counts.size === COUNTS_MAX) this.#counts = new Map();
    this.#counts.set(filter.key, count = this.#countRows(0, filter));
    return count;
  }

  hasCount(filter: RowFilter): boolean {
    return this.#counts?.has(filter.key) === true;
  }

  #countRows(from: number, filter: RowFilter | undefined): number {
    const { cells } = this;
    let count = 0;
    for (let row = from; row < this.used; row++) {
      const subject = cells[row * CELLS + SUBJECT]!;
      if (subject !== 0 && (filter === undefined || filter.accepts(subject))) count++;
    }
    return count;
  }

  /** The first live message. The page must have one. */
  get first(): Sequence {
    return this.sequenceAt(this.#first);
  }

  get last(): Sequence {
    return this.sequenceAt(this.used - 1);
  }

  sequenceAt(row: number): Sequence {
    return this.base + (this.#offsets === undefined ? row : this.#offsets[row]!);
  }

  /** The first row whose sequence is not below this one. */
  rowFrom(sequence: Sequence): number {
    const offset = sequence - this.base;
    const offsets = this.#offsets;
    if (offsets === undefined) return Math.max(0, Math.min(offset, this.used));
    let low = 0;
    let high = this.used;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (offsets[middle]! < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Returns the page with empty rows in place of its offsets, if that is smaller. A removal leaves an empty row too, so an index
   * that is rebuilt from its live messages does not outgrow the one that was admitted.
   */
  smallest(): Page {
    const { cells, base } = this, span = this.last - base + 1;
    if (this.#offsets === undefined || span * CELLS >= this.used * (CELLS + 1)) return this;
    const page = new Page(base, span);
    for (let row = 0; row < this.used; row++) {
      const to = (this.sequenceAt(row) - base) * CELLS;
      for (let cell = 0; cell < CELLS; cell++) page.cells[to + cell] = cells[row * CELLS + cell] ?? 0;
    }
    page.used = span;
    page.left = this.left;
    page.#first = this.first - base;
    return page;
  }

  /** Returns a page with only the live rows in `[from, to)`. */
  part(from: Sequence, to: Sequence): Page {
    const part = new Page(Math.max(from, this.base), this.left + 1);
    this.copyTo(part, from, to);
    return part;
  }

  /**
   * Returns the page without the rows of `subject`, or `undefined` if no row is left, and the sum of the removed sizes.
   * The removed sequences are appended to `removed`. This page does not change.
   */
  without(subject: number, removed: Sequence[] | undefined): { page: Page | undefined; bytes: number } {
    const { cells, used } = this;
    let count = 0;
    for (let at = SUBJECT; at < used * CELLS; at += CELLS) if (cells[at] === subject) count++;
    if (count === 0) return { page: this, bytes: 0 };
    const page = new Page(this.base, this.left - count);
    const offsets = page.#offsets = new Uint32Array(this.left - count);
    let bytes = 0;
    for (let row = 0, at = 0; row < used; row++, at += CELLS) {
      const own = cells[at + SUBJECT]!;
      if (own === subject) {
        bytes += cells[at + SIZE]!;
        removed?.push(this.sequenceAt(row));
      } else if (own !== 0) {
        offsets[page.used] = this.sequenceAt(row) - this.base;
        page.#write(page.used++, own, cells[at + SIZE]!, cells[at + NEXT]!);
      }
    }
    return { page: page.left === 0 ? undefined : page, bytes };
  }

  /** Appends the live rows in `[from, to)` to another page. */
  copyTo(into: Page, from = 0, to = Infinity): void {
    const { cells } = this;
    for (let row = this.rowFrom(from); row < this.used; row++) {
      const sequence = this.sequenceAt(row);
      if (sequence >= to) return;
      const at = row * CELLS;
      if (cells[at] !== 0) into.push(sequence, cells[at + SUBJECT]!, cells[at + SIZE]!, cells[at + NEXT]!);
    }
  }
}

export const NO_PAGE = new Page(0, 0);

/** Merges the live rows of `pages` into one page. */
export function joined(pages: readonly Page[]): Page {
  const base = pages.find(({ left }) => left > 0)!.first;
  const whole = new Page(base, pages.reduce((sum, { left }) => sum + left, 0));
  for (const page of pages) page.copyTo(whole);
  return whole;
}
