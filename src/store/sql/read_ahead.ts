/** A cache of pages read from the database. It reads ahead, because most readers are sequential. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { ReadCursor } from "../memory/mod.ts";

/** Messages of one query: all there are from `first` to `last`. */
export interface Page {
  readonly first: Sequence;
  readonly last: Sequence;
  readonly rows: readonly (readonly [Sequence, Uint8Array])[];
  readonly bytes: number;
}

/** Each reader needs its current and its next page, so this serves half as many positions in a channel. */
const MAX_PAGES = 12;
const FIRST_AHEAD = 64 * 1024;
const MOST_AHEAD = 1024 * 1024;
/** A channel's pages are dropped after this long without use. */
const IDLE_TIME: Millis = 2000;

/** The combined size of the pages of all channels, and its limit. */
export class PageBudget {
  bytes = 0;
  constructor(readonly limit = 64 * 1024 * 1024) {}
}

export class ReadAhead {
  readonly #budget: PageBudget;
  /** Most recently used first. */
  #pages: Page[] = [];
  #ahead = FIRST_AHEAD;
  #used = false;
  #idleSince: Millis = 0;

  constructor(budget: PageBudget) {
    this.#budget = budget;
  }

  find(sequence: Sequence): Page | undefined {
    this.#used = true;
    const index = this.#pages.findIndex(({ first, last }) => first <= sequence && sequence <= last);
    if (index <= 0) return this.#pages[index];
    const [page] = this.#pages.splice(index, 1);
    this.#pages.unshift(page!);
    return page;
  }

  /** Whether to prefetch the next page: it is not cached, and reads have been sequential. */
  isWorthNext({ last }: Page): boolean {
    return this.#ahead > FIRST_AHEAD && !this.#pages.some((page) => page.first <= last + 1 && last < page.last);
  }

  /** Returns how many bytes to read from `sequence`. The amount grows while reads are sequential. */
  aheadFrom(sequence: Sequence): number {
    const goesOn = this.#pages.some(({ last }) => last === sequence - 1);
    return this.#ahead = goesOn ? Math.min(4 * this.#ahead, MOST_AHEAD) : FIRST_AHEAD;
  }

  keep(page: Page): void {
    this.#pages.unshift(page);
    this.#budget.bytes += page.bytes;
    while (this.#pages.length > 1 && (this.#pages.length > MAX_PAGES || this.#budget.bytes > this.#budget.limit)) {
      this.#budget.bytes -= this.#pages.pop()!.bytes;
    }
  }

  clear(): void {
    for (const { bytes } of this.#pages) this.#budget.bytes -= bytes;
    this.#pages = [];
  }

  maintain(now: Millis): void {
    if (this.#used) this.#idleSince = now;
    else if (this.#pages.length > 0 && now - this.#idleSince >= IDLE_TIME) this.clear();
    this.#used = false;
  }
}

/** Visits the page's messages from the cursor's position on. */
export function visitPage({ rows, last }: Page, cursor: ReadCursor): void {
  for (let i = placeOf(rows, cursor.next); i < rows.length && !cursor.done; i++) {
    const [sequence, data] = rows[i]!;
    if (sequence > cursor.to) break;
    if (cursor.visited > 0 && data.length > cursor.bytesLeft) {
      cursor.next = sequence;
      cursor.stopped = true;
      return;
    }
    cursor.bytesLeft -= data.length;
    cursor.visited++;
    cursor.next = sequence + 1;
    if (!cursor.visit(sequence, data, 0, data.length)) cursor.stopped = true;
  }
  if (!cursor.stopped) cursor.next = last + 1;
}

/** The first row at or above `sequence`. */
function placeOf(rows: Page["rows"], sequence: Sequence): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (rows[middle]![0] < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}
