/**
 * A stream's messages in sequence order, in pages of typed arrays. Each row holds a message's subject, its size and a
 * link to the next message of the same subject. A removed message leaves an empty row until its page is compacted, so
 * memory use follows the number of live messages.
 */
import { pieceOf, type PieceReader } from "../../protocol/bytes/pieces.ts";
import type { Sequence } from "../../protocol/units.ts";
import {
  CELLS,
  joined,
  MEASURES,
  NEXT,
  NO_PAGE,
  Page,
  PAGE_ROWS,
  type RowFilter,
  SIZE,
  SMALLEST_PAGE,
  SUBJECT,
} from "./row_page.ts";

const OFFSET_MAX = 2 ** 32 - 1;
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
      if (page !== undefined) this.#pages[this.#pages.length - 1] = page.smallest();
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

  /** The bytes of the pages, which include empty rows. */
  get memory(): number {
    return this.#pages.reduce((sum, page) => sum + page.memory, 0);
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

  /** Returns the last of the newest `most` rows whose subject `accepts`, or 0. */
  findLast(most: number, accepts: (subject: number) => boolean): Sequence {
    for (let place = this.#pages.length - 1, left = most; place >= 0 && left > 0; place--) {
      const page = this.#pages[place]!;
      for (let row = page.used - 1; row >= 0 && left-- > 0; row--) {
        const subject = page.cells[row * CELLS + SUBJECT]!;
        if (subject !== 0 && accepts(subject)) return page.sequenceAt(row);
      }
    }
    return 0;
  }

  /** Counts the messages from `from` on; with a filter, those that it accepts. */
  count(from: Sequence, filter?: RowFilter): number {
    const pages = this.#pages;
    let count = 0;
    for (let place = Math.max(0, this.#placeOf(from)); place < pages.length; place++) {
      count += pages[place]!.count(from, filter);
    }
    return count;
  }

  /** Caches the counts of the pages from `from` on, reading about `most` rows. Returns where to continue, or 0. */
  cacheCounts(from: Sequence, filter: RowFilter, most: number): Sequence {
    const pages = this.#pages;
    for (let place = Math.max(0, this.#placeOf(from)), read = 0; place < pages.length; place++) {
      const page = pages[place]!;
      if (page.hasCount(filter)) continue;
      if (read >= most) return page.base;
      page.count(0, filter);
      read += page.used;
    }
    return 0;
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

  /** Removes all rows of a subject, appends their sequences to `removed`, and returns the sum of their sizes. */
  removeSubject(subject: number, removed: Sequence[] | undefined): number {
    let bytes = 0;
    this.#pages = this.#pages.flatMap((page) => {
      const rest = page.without(subject, removed);
      bytes += rest.bytes;
      return rest.page ?? [];
    });
    for (const sequence of this.#far.keys()) if (!this.find(sequence)) this.#far.delete(sequence);
    return bytes;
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
