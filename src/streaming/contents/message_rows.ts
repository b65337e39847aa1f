/**
 * A stream's messages in sequence order, in pages of typed arrays. Each row holds a message's subject, its size and a
 * link to the next message of the same subject. A removed message leaves an empty row until its page is compacted, so
 * memory use follows the number of live messages.
 */
import { pieceOf, type PieceReader } from "../../protocol/pieces.ts";
import type { Sequence } from "../../protocol/units.ts";

const PAGE_ROWS = 4096;
const SMALLEST_PAGE = 16;
const OFFSET_MAX = 2 ** 32 - 1;

/**
 * The cells of a row: the subject id (0 in an empty row), the size, and the distance to the subject's next message (0
 * if there is none).
 */
const SUBJECT = 0;
const SIZE = 1;
const NEXT = 2;
const CELLS = 3;
/** Marks a distance that does not fit in a cell. */
const FAR = 2 ** 32 - 1;

/** Returns whether to continue with the next message. */
export type RowVisitor = (sequence: Sequence, subject: number, size: number) => boolean;

export class MessageRows {
  #pages: Page[] = [];
  /** The next sequence for each row whose distance is {@link FAR}. */
  readonly #far = new Map<Sequence, Sequence>();
  #page = NO_PAGE;
  #row = 0;

  /** Appends a message and makes it the current row. `sequence` must be the highest, and `subject` at least 1. */
  push(sequence: Sequence, subject: number, size: number): void {
    let page = this.#pages.at(-1);
    page?.forgetFrom(sequence);
    if (page === undefined || page.used >= PAGE_ROWS || sequence - page.base > OFFSET_MAX) {
      this.#pages.push(page = new Page(sequence, SMALLEST_PAGE));
    }
    page.push(sequence, subject, size, 0);
    this.#page = page;
    this.#row = page.used - 1;
  }

  /** Reinserts a removed message and makes it the current row. */
  putBack(sequence: Sequence, subject: number, size: number): void {
    const place = this.#placeOf(sequence);
    const page = this.#pages[place];
    if (page?.putBack(sequence, subject, size) !== true) this.#insert(place, sequence, subject, size);
    this.find(sequence);
  }

  /** Recreates a row that compaction dropped: in the preceding page, at the front of the next, or in a new page. */
  #insert(place: number, sequence: Sequence, subject: number, size: number): void {
    const row = new Page(sequence, 1);
    row.push(sequence, subject, size, 0);
    const [before, after] = [this.#pages[place], this.#pages[place + 1]];
    if (before !== undefined && before.left < PAGE_ROWS && sequence - before.base <= OFFSET_MAX) {
      const parts = [before.part(0, sequence), row, before.part(sequence, Infinity)];
      this.#pages[place] = joined(parts);
    } else if (after !== undefined && after.left < PAGE_ROWS && after.last - sequence <= OFFSET_MAX) {
      this.#pages[place + 1] = joined([row, after]);
    } else this.#pages.splice(place + 1, 0, row);
  }

  /** Returns a copy-on-write view that later changes do not affect. Its `next` links are not valid. */
  share(): MessageRows {
    const shared = new MessageRows();
    shared.#pages = this.#pages.map((page) => page.share());
    return shared;
  }

  /** Serializes the rows for {@link fromPieces}. */
  *pieces(): Iterable<Uint8Array> {
    const pages = this.#pages.flatMap((page) => page.measures);
    yield pieceOf(Float64Array.from([this.#far.size, ...[...this.#far].flat()]));
    yield pieceOf(Float64Array.from(pages));
    for (const page of this.#pages) yield* page.pieces();
  }

  /** Throws PiecesMissing. */
  static fromPieces(pieces: PieceReader): MessageRows {
    const rows = new MessageRows();
    const far = pieces.numbers();
    for (let i = 1; i < far.length; i += 2) rows.#far.set(far[i]!, far[i + 1]!);
    const measures = pieces.numbers();
    for (let i = 0; i < measures.length; i += MEASURES) {
      rows.#pages.push(Page.fromPieces(measures.subarray(i, i + MEASURES), pieces));
    }
    return rows;
  }

  /** The first live message; 0 if there is none. */
  get first(): Sequence {
    return this.#pages[0]?.first ?? 0;
  }

  /** No message follows this sequence, which may itself be removed. */
  get last(): Sequence {
    return this.#pages.at(-1)?.last ?? 0;
  }

  /** Visits the messages from `from` on, in order. */
  visit(from: Sequence, visitor: RowVisitor): void {
    const pages = this.#pages;
    for (let place = Math.max(0, this.#placeOf(from)); place < pages.length; place++) {
      const page = pages[place]!;
      const { cells } = page;
      for (let row = page.rowFrom(from); row < page.used; row++) {
        const subject = cells[row * CELLS + SUBJECT]!;
        if (subject !== 0 && !visitor(page.sequenceAt(row), subject, cells[row * CELLS + SIZE]!)) return;
      }
    }
  }

  /** Makes the message the current row, which the accessors below use. Returns `false` if it does not exist. */
  find(sequence: Sequence): boolean {
    const page = this.#pages[this.#placeOf(sequence)];
    if (page === undefined) return false;
    const row = page.rowFrom(sequence);
    if (row === page.used || page.sequenceAt(row) !== sequence || page.cells[row * CELLS] === 0) return false;
    this.#page = page;
    this.#row = row;
    return true;
  }

  /** The subject id of the current row. */
  get subject(): number {
    return this.#page.cells[this.#row * CELLS + SUBJECT]!;
  }

  get size(): number {
    return this.#page.cells[this.#row * CELLS + SIZE]!;
  }

  /** The next message of the current row's subject; 0 if there is none. */
  get next(): Sequence {
    const distance = this.#page.cells[this.#row * CELLS + NEXT]!;
    if (distance === 0) return 0;
    const sequence = this.#page.sequenceAt(this.#row);
    return distance === FAR ? this.#far.get(sequence)! : sequence + distance;
  }

  set next(next: Sequence) {
    const { cells } = this.#page;
    const cell = this.#row * CELLS + NEXT;
    const sequence = this.#page.sequenceAt(this.#row);
    if (cells[cell] === FAR) this.#far.delete(sequence);
    const distance = next === 0 ? 0 : next - sequence;
    if (distance >= FAR) this.#far.set(sequence, next);
    cells[cell] = Math.min(distance, FAR);
  }

  /** Removes the current row. */
  removeFound(): void {
    this.next = 0;
    const page = this.#page;
    page.clear(this.#row);
    if (page.left > 0 && (page.left * 2 >= page.used || page.used <= SMALLEST_PAGE)) return;
    const place = this.#placeOf(page.base);
    if (page.left === 0) this.#pages.splice(place, 1);
    else this.#compact(place);
  }

  /**
   * Scans at most `most` rows backwards from before `sequence` for a message of `subject`. Returns the sequence at
   * which the scan stopped, which becomes the current row and may have another subject. Returns 0 if the scan ran out
   * of rows.
   */
  goBack(sequence: Sequence, subject: number, most: number): Sequence {
    let place = this.#placeOf(sequence);
    let left = most;
    for (; place >= 0; place--) {
      const page = this.#pages[place]!;
      const { cells } = page;
      for (let row = page.rowFrom(sequence) - 1; row >= 0; row--) {
        if (cells[row * CELLS] !== subject && --left > 0) continue;
        this.#page = page;
        this.#row = row;
        return page.sequenceAt(row);
      }
    }
    return 0;
  }

  /** Returns the index of the page that would hold `sequence`; -1 if it precedes all pages. */
  #placeOf(sequence: Sequence): number {
    const pages = this.#pages;
    let low = 0;
    let high = pages.length;
    if (high === 0) return -1;
    // Without gaps, the page index follows from the sequence.
    const guess = Math.floor((sequence - pages[0]!.base) / PAGE_ROWS);
    if (guess >= 0 && guess < high && pages[guess]!.base <= sequence) {
      if (guess + 1 === high || pages[guess + 1]!.base > sequence) return guess;
      low = guess + 1;
    }
    while (low < high) {
      const middle = (low + high) >> 1;
      if (pages[middle]!.base <= sequence) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  /** Drops a page's empty rows, and merges it with the previous page if both are small. */
  #compact(place: number): void {
    const page = this.#pages[place]!;
    const before = this.#pages[place - 1];
    if (before !== undefined && before.left + page.left <= PAGE_ROWS / 2 && page.last - before.base <= OFFSET_MAX) {
      this.#pages.splice(place - 1, 2, joined([before, page]));
    } else this.#pages[place] = joined([page]);
  }
}

/** The number of header values per page in {@link MessageRows.pieces}. */
const MEASURES = 5;

class Page {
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
    if (this.left > 0) { while (this.cells[this.#first * CELLS] === 0) this.#first++; }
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

  /** Returns a page with only the live rows in `[from, to)`. */
  part(from: Sequence, to: Sequence): Page {
    const part = new Page(Math.max(from, this.base), this.left + 1);
    this.copyTo(part, from, to);
    return part;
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

const NO_PAGE = new Page(0, 0);

/** Merges the live rows of `pages` into one page. */
function joined(pages: readonly Page[]): Page {
  const base = pages.find(({ left }) => left > 0)!.first;
  const whole = new Page(base, pages.reduce((sum, { left }) => sum + left, 0));
  for (const page of pages) page.copyTo(whole);
  return whole;
}
