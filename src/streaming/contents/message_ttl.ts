/**
 * The expiry times of messages that have a TTL of their own, in pages by sequence. Each page knows its earliest time, so
 * no call touches all entries.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** Entries of removed messages are dropped while there are this many more than twice the live messages. */
const SURPLUS = 1_000;
const PAGE_ENTRIES = 1_024;

interface Messages {
  readonly size: number;
  has(sequence: Sequence): boolean;
}

/** Ascending sequences and their times. The time of a deleted entry is NaN. */
export interface ExpiryPage {
  readonly sequences: readonly Sequence[];
  readonly times: readonly Millis[];
}

export class MessageExpiries {
  /** None is empty. They may include messages that were removed in the meantime. */
  readonly #pages: Page[] = [];
  #size = 0;
  /** `undefined` after the earliest entry was deleted. */
  #earliest: Millis | undefined = Infinity;
  /** The page that was last cleared of removed messages. */
  #swept = 0;

  get size(): number {
    return this.#size;
  }

  /** `live`: the stream's messages. */
  add(sequence: Sequence, at: Millis, live: Messages): void {
    const pages = this.#pages;
    const last = pages.at(-1);
    const isLast = last === undefined || sequence > last.sequences.at(-1)!;
    if (!isLast) this.delete(sequence);
    if (pages.length === 0 || (isLast && last!.sequences.length >= PAGE_ENTRIES)) pages.push(new Page());
    pages[isLast ? pages.length - 1 : this.#placeOf(sequence)]!.add(sequence, at);
    if (this.#earliest !== undefined) this.#earliest = Math.min(this.#earliest, at);
    if (++this.#size <= 2 * live.size + SURPLUS) return;
    this.#swept = (this.#swept + 1) % pages.length;
    for (const each of pages[this.#swept]!.sequences.filter((each) => !live.has(each))) this.delete(each);
  }

  has(sequence: Sequence): boolean {
    return (this.#pages[this.#placeOf(sequence)]?.find(sequence) ?? -1) >= 0;
  }

  get(sequence: Sequence): Millis | undefined {
    const page = this.#pages[this.#placeOf(sequence)];
    return page?.times[page.find(sequence)];
  }

  /** No message is due before this wall time. */
  get next(): Millis {
    return this.#earliest ??= this.#pages.reduce((least, page) => Math.min(least, page.earliest), Infinity);
  }

  delete(sequence: Sequence): void {
    const place = this.#placeOf(sequence);
    const page = this.#pages[place];
    const row = page?.find(sequence) ?? -1;
    if (page === undefined || row < 0) return;
    if (page.times[row] === this.#earliest) this.#earliest = undefined;
    page.clear(row);
    this.#size--;
    if (page.left === 0) this.#pages.splice(place, 1);
    else if (page.left * 2 < page.sequences.length) {
      const from = place > 0 && this.#pages[place - 1]!.left + page.left <= PAGE_ENTRIES / 2 ? place - 1 : place;
      this.#pages.splice(from, place + 1 - from, Page.joined(this.#pages.slice(from, place + 1)));
    }
  }

  /**
   * Returns up to `most` messages from `from` to before `end` that are due at the time `now`, in ascending order. They stay
   * until deleted.
   */
  due(now: Millis, most = Infinity, from: Sequence = 0, end: Sequence = Infinity): Sequence[] {
    const due: Sequence[] = [];
    if (this.next > now) return due;
    for (const { earliest, sequences, times } of this.#pages.slice(this.#placeOf(from), this.#placeOf(end) + 1)) {
      if (earliest > now) continue;
      for (let row = 0; row < times.length; row++) {
        const sequence = sequences[row]!;
        if (times[row]! <= now && sequence >= from && sequence < end && due.push(sequence) >= most) return due;
      }
    }
    return due;
  }

  /** Returns the entries as they are now, unaffected by later changes. */
  share(): ExpiryPage[] {
    return this.#pages.map((page) => page.share());
  }

  /** Pairs of sequence and time. */
  get pairs(): Float64Array {
    const pairs = new Float64Array(2 * this.#size);
    let at = 0;
    for (const { sequences, times } of this.#pages) {
      for (let row = 0; row < times.length; row++) {
        if (Number.isNaN(times[row])) continue;
        pairs[at++] = sequences[row]!;
        pairs[at++] = times[row]!;
      }
    }
    return pairs;
  }

  /** Returns the index of the last page that starts at or before `sequence`, or 0. */
  #placeOf(sequence: Sequence): number {
    let low = 0;
    for (let high = this.#pages.length - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (this.#pages[middle]!.sequences[0]! <= sequence) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

class Page implements ExpiryPage {
  sequences: Sequence[] = [];
  times: Millis[] = [];
  /** The entries that are not deleted. */
  left = 0;
  #earliest: Millis | undefined = Infinity;
  #isShared = false;

  static joined(pages: readonly Page[]): Page {
    const whole = new Page();
    for (const { sequences, times } of pages) {
      times.forEach((time, row) => Number.isNaN(time) || whole.add(sequences[row]!, time));
    }
    return whole;
  }

  get earliest(): Millis {
    return this.#earliest ??= this.times.reduce((least, time) => time < least ? time : least, Infinity);
  }

  share(): ExpiryPage {
    this.#isShared = true;
    return { sequences: this.sequences, times: this.times };
  }

  /** Returns the row of an entry that is not deleted, or -1. */
  find(sequence: Sequence): number {
    const row = this.#rowFrom(sequence);
    return this.sequences[row] === sequence && !Number.isNaN(this.times[row]) ? row : -1;
  }

  /** The sequence must have no entry, or a deleted one. */
  add(sequence: Sequence, at: Millis): void {
    this.#own();
    const { sequences, times } = this;
    if (sequences.length === 0 || sequence > sequences.at(-1)!) {
      sequences.push(sequence);
      times.push(at);
    } else {
      const row = this.#rowFrom(sequence);
      const replaced = sequences[row] === sequence ? 1 : 0;
      sequences.splice(row, replaced, sequence);
      times.splice(row, replaced, at);
    }
    this.left++;
    if (this.#earliest !== undefined) this.#earliest = Math.min(this.#earliest, at);
  }

  clear(row: number): void {
    this.#own();
    if (this.times[row] === this.#earliest) this.#earliest = undefined;
    this.times[row] = NaN;
    this.left--;
  }

  #own(): void {
    if (!this.#isShared) return;
    this.sequences = this.sequences.slice();
    this.times = this.times.slice();
    this.#isShared = false;
  }

  #rowFrom(sequence: Sequence): number {
    let low = 0;
    for (let high = this.sequences.length; low < high;) {
      const middle = (low + high) >> 1;
      if (this.sequences[middle]! < sequence) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
