/**
 * A stream's messages in the order of their sequences: of each its subject, its size and the next message of the same subject,
 * in pages of numbers. A removed message leaves an empty row until its page is squeezed, so that what is left stays compact
 * however many were removed.
 */
import { pieceOf, type PieceReader } from "../../protocol/pieces.ts";
import type { Sequence } from "../../protocol/units.ts";

const PAGE_ROWS = 4096;
const SMALLEST_PAGE = 16;
const OFFSET_MAX = 2 ** 32 - 1;

/** Of each row: the subject's number, 0 in an empty one; the size; how far the next message of the subject is, 0 without one. */
const SUBJECT = 0;
const SIZE = 1;
const NEXT = 2;
const CELLS = 3;
/** The next message of the subject is further away than a cell can say. */
const FAR = 2 ** 32 - 1;

/** Whether to go on with the next message. */
export type RowVisitor = (sequence: Sequence, subject: number, size: number) => boolean;

export class MessageRows {
  #pages: Page[] = [];
  /** What follows on messages whose rows say that it is far. */
  readonly #far = new Map<Sequence, Sequence>();
  #page = NO_PAGE;
  #row = 0;

  /** `sequence` follows on all others; `subject`: from 1. The message is found then. */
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

  /** Takes a message back in that was removed. It is found then. */
  putBack(sequence: Sequence, subject: number, size: number): void {
    const place = this.#placeOf(sequence);
    const page = this.#pages[place];
    if (page?.putBack(sequence, subject, size) !== true) this.#insert(place, sequence, subject, size);
    this.find(sequence);
  }

  /** Makes a row where there is none any more: in the page before it, or at the front of the one behind. */
  #insert(place: number, sequence: Sequence, subject: number, size: number): void {
    const row = new Page(sequence, 1);
    row.push(sequence, subject, size, 0);
    const [before, behind] = [this.#pages[place], this.#pages[place + 1]];
    if (before !== undefined && before.left < PAGE_ROWS && sequence - before.base <= OFFSET_MAX) {
      const parts = [before.part(0, sequence), row, before.part(sequence, Infinity)];
      this.#pages[place] = joined(parts);
    } else if (behind !== undefined && behind.left < PAGE_ROWS && behind.last - sequence <= OFFSET_MAX) {
      this.#pages[place + 1] = joined([row, behind]);
    } else this.#pages.splice(place + 1, 0, row);
  }

  /** What is here now, to be looked through whatever becomes of this; where messages lead on to is not told. */
  share(): MessageRows {
    const shared = new MessageRows();
    shared.#pages = this.#pages.map((page) => page.share());
    return shared;
  }

  /** All of it, for {@link fromPieces}. */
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

  /** The first message that is left; 0: none is. */
  get first(): Sequence {
    return this.#pages[0]?.first ?? 0;
  }

  /** There is none behind this one, which may have gone itself. */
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

  /** Finds the message, for the calls below; `false`: there is none. */
  find(sequence: Sequence): boolean {
    const page = this.#pages[this.#placeOf(sequence)];
    if (page === undefined) return false;
    const row = page.rowFrom(sequence);
    if (row === page.used || page.sequenceAt(row) !== sequence || page.cells[row * CELLS] === 0) return false;
    this.#page = page;
    this.#row = row;
    return true;
  }

  /** Of the message that was found. */
  get subject(): number {
    return this.#page.cells[this.#row * CELLS + SUBJECT]!;
  }

  get size(): number {
    return this.#page.cells[this.#row * CELLS + SIZE]!;
  }

  /** The next message of its subject; 0: there is none. */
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

  /** Removes the message that was found. */
  removeFound(): void {
    this.next = 0;
    const page = this.#page;
    page.clear(this.#row);
    if (page.left > 0 && (page.left * 2 >= page.used || page.used <= SMALLEST_PAGE)) return;
    const place = this.#placeOf(page.base);
    if (page.left === 0) this.#pages.splice(place, 1);
    else this.#squeeze(place);
  }

  /**
   * Looks for a message of the subject from before `sequence` back, in so many rows at most. Answers how far it came: the message
   * is found then where it is of the subject; 0: there is nothing before.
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

  /** The page that has the sequence, if any; -1: it comes before all. */
  #placeOf(sequence: Sequence): number {
    const pages = this.#pages;
    let low = 0;
    let high = pages.length;
    if (high === 0) return -1;
    // Without gaps it is where its sequence says.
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

  /** Takes the empty rows out of a page, and joins it with the one before where both are small. */
  #squeeze(place: number): void {
    const page = this.#pages[place]!;
    const before = this.#pages[place - 1];
    if (before !== undefined && before.left + page.left <= PAGE_ROWS / 2 && page.last - before.base <= OFFSET_MAX) {
      this.#pages.splice(place - 1, 2, joined([before, page]));
    } else this.#pages[place] = joined([page]);
  }
}

/** Numbers that stand for a page among {@link MessageRows.pieces}. */
const MEASURES = 5;

class Page {
  /** {@link CELLS} numbers of each row. */
  cells: Uint32Array;
  /** How far each row's sequence is from the first one's; `undefined`: each follows on the one before. */
  #offsets: Uint32Array | undefined;
  /** Rows in use, empty ones included. */
  used = 0;
  /** Rows that are not empty, and the first one of them. */
  left = 0;
  #first = 0;
  /** Another one reads the rows there are now: nothing but {@link NEXT} may change in these. */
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

  /** Gives up the rows from `sequence` on, which are empty: what was there has been taken back, and comes again. */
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

  /** `false`: there is no empty row for it any more. */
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

  /** The first message that is left: there is one. */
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

  /** A page of those rows alone that are in this range. */
  part(from: Sequence, to: Sequence): Page {
    const part = new Page(Math.max(from, this.base), this.left + 1);
    this.copyTo(part, from, to);
    return part;
  }

  /** Adds what is left in this range to another page. */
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

/** One page of what is left in these. */
function joined(pages: readonly Page[]): Page {
  const base = pages.find(({ left }) => left > 0)!.first;
  const whole = new Page(base, pages.reduce((sum, { left }) => sum + left, 0));
  for (const page of pages) page.copyTo(whole);
  return whole;
}
