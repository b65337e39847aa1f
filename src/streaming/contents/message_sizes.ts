/**
 * The sizes of consecutive messages, in pages. A full page takes 0 to 4 bytes per message, by how much its sizes
 * differ.
 */
import type { Sequence } from "../../protocol/units.ts";

const PAGE_SIZE = 512;

interface Page {
  /** A message's size is `base` plus its offset. */
  base: number;
  /** `undefined` when all offsets are 0. */
  offsets: Uint8Array | Uint16Array | Uint32Array | undefined;
  sum: number;
}

/** A sequence whose size was never set has size 0. */
export class MessageSizes {
  readonly #pages = new Map<number, Page>();

  get(sequence: Sequence): number {
    const page = this.#pages.get(pageOf(sequence));
    return page === undefined ? 0 : page.base + (page.offsets?.[sequence % PAGE_SIZE] ?? 0);
  }

  /** Includes the sizes in this sequence's page that were freed. */
  sumOfPage(sequence: Sequence): number {
    return this.#pages.get(pageOf(sequence))?.sum ?? 0;
  }

  /** Returns the previous size. */
  set(sequence: Sequence, size: number): number {
    const number = pageOf(sequence);
    let page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, page = { base: 0, offsets: undefined, sum: 0 });
    const sizes = unpack(page);
    const slot = sequence % PAGE_SIZE;
    const previous = sizes[slot]!;
    sizes[slot] = size;
    page.sum += size - previous;
    if (slot === PAGE_SIZE - 1) pack(page, sizes);
    return previous;
  }

  /**
   * Gives one size to all sequences from `from` up to, not including, `to`. Returns the sum of their previous sizes.
   */
  fill(from: Sequence, to: Sequence, size: number): number {
    let previous = 0;
    for (let sequence = from; sequence < to;) {
      if (sequence % PAGE_SIZE !== 0 || sequence + PAGE_SIZE > to) {
        previous += this.set(sequence++, size);
        continue;
      }
      const number = pageOf(sequence);
      previous += this.#pages.get(number)?.sum ?? 0;
      this.#pages.set(number, { base: size, offsets: undefined, sum: size * PAGE_SIZE });
      sequence += PAGE_SIZE;
    }
    return previous;
  }

  /** Frees the sizes from `from`, the lowest sequence in use, up to, not including, `to`. Returns their sum. */
  dropFront(from: Sequence, to: Sequence): number {
    let sum = 0;
    const lastPage = pageOf(to);
    for (let number = pageOf(from); number <= lastPage && this.#pages.size > 0; number++) {
      const page = this.#pages.get(number);
      if (page === undefined) continue;
      const start = Math.max(from, number * PAGE_SIZE);
      const end = Math.min(to, (number + 1) * PAGE_SIZE);
      if (end - start === PAGE_SIZE) sum += page.sum;
      else for (let each = start; each < end; each++) sum += page.base + (page.offsets?.[each % PAGE_SIZE] ?? 0);
      if (number < lastPage) this.#pages.delete(number);
    }
    return sum;
  }
}

/** Returns the first sequence of the next page. */
export function endOfPage(sequence: Sequence): Sequence {
  return (pageOf(sequence) + 1) * PAGE_SIZE;
}

function pageOf(sequence: Sequence): number {
  return Math.floor(sequence / PAGE_SIZE);
}

function unpack(page: Page): Uint32Array {
  const { base, offsets } = page;
  if (base === 0 && offsets instanceof Uint32Array) return offsets;
  const sizes = new Uint32Array(PAGE_SIZE);
  if (base > 0 || offsets !== undefined) { for (let i = 0; i < PAGE_SIZE; i++) sizes[i] = base + (offsets?.[i] ?? 0); }
  page.base = 0;
  return page.offsets = sizes;
}

function pack(page: Page, sizes: Uint32Array): void {
  let least = sizes[0]!;
  let most = least;
  for (const size of sizes) {
    if (size < least) least = size;
    else if (size > most) most = size;
  }
  const spread = most - least;
  if (spread > 0xffff) return;
  const offsets = spread === 0 ? undefined : spread > 0xff ? new Uint16Array(PAGE_SIZE) : new Uint8Array(PAGE_SIZE);
  if (offsets !== undefined) { for (let i = 0; i < PAGE_SIZE; i++) offsets[i] = sizes[i]! - least; }
  page.base = least;
  page.offsets = offsets;
}
