/** Writes a new bbolt database: two meta pages, a leaf with the buckets, and a page for each large bucket. */
import { compareBytes } from "../../protocol/bytes/bytes.ts";
import { fnv1a } from "./bolt_file.ts";

const PAGE = 4096;
const HEADER = 16;
const ELEMENT = 16;
const LEAF = 2, META = 4;
const BUCKET = 1;
/** Larger buckets get a page of their own. */
const LARGEST_INLINE = 512;
/** The element count of a page has 16 bits. */
export const MOST_ENTRIES = 65_535;

export type Entries = readonly (readonly [key: Uint8Array, value: Uint8Array])[];

/** The bytes of a database with these buckets. Throws RangeError for more than {@link MOST_ENTRIES} in one. */
export function boltDatabase(buckets: ReadonlyMap<string, Entries>): Uint8Array {
  const pages: Uint8Array[] = [];
  let next = 3;
  const elements: Element[] = [];
  for (const [name, entries] of sortedByKey([...buckets].map(([name, each]) => [bytesOf(name), each] as const))) {
    const inline = leaf(0, entries.map(([key, value]) => ({ key, value, flags: 0 })));
    const value = new Uint8Array(16 + (inline.length <= LARGEST_INLINE ? inline.length : 0));
    if (inline.length <= LARGEST_INLINE) value.set(inline, 16);
    else {
      new DataView(value.buffer).setBigUint64(0, BigInt(next), true);
      const page = onPages(next, inline);
      pages.push(page);
      next += page.length / PAGE;
    }
    elements.push({ key: name, value, flags: BUCKET });
  }
  const root = onPages(2, leaf(2, elements));
  if (root.length > PAGE) throw new RangeError("too many buckets");
  const whole = new Uint8Array(next * PAGE);
  whole.set(meta(0, next));
  whole.set(meta(1, next), PAGE);
  whole.set(root, 2 * PAGE);
  let at = 3 * PAGE;
  for (const page of pages) {
    whole.set(page, at);
    at += page.length;
  }
  return whole;
}

interface Element {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly flags: number;
}

function leaf(id: number, elements: readonly Element[]): Uint8Array {
  if (elements.length > MOST_ENTRIES) throw new RangeError(`${elements.length} entries do not fit into one page`);
  const sorted = [...elements].sort((a, b) => compareBytes(a.key, b.key));
  const size = sorted.reduce((sum, { key, value }) => sum + ELEMENT + key.length + value.length, HEADER);
  const bytes = new Uint8Array(size);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, LEAF, true);
  view.setUint16(10, sorted.length, true);
  let at = HEADER + sorted.length * ELEMENT;
  sorted.forEach(({ key, value, flags }, i) => {
    const element = HEADER + i * ELEMENT;
    view.setUint32(element, flags, true);
    view.setUint32(element + 4, at - element, true);
    view.setUint32(element + 8, key.length, true);
    view.setUint32(element + 12, value.length, true);
    bytes.set(key, at);
    bytes.set(value, at + key.length);
    at += key.length + value.length;
  });
  return bytes;
}

/** Returns a page, padded to include the overflow pages that it needs. */
function onPages(id: number, bytes: Uint8Array): Uint8Array {
  const count = Math.ceil(bytes.length / PAGE);
  const whole = new Uint8Array(count * PAGE);
  whole.set(bytes);
  const view = new DataView(whole.buffer);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint32(12, count - 1, true);
  return whole;
}

function meta(id: number, end: number): Uint8Array {
  const bytes = new Uint8Array(PAGE);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(0, BigInt(id), true);
  view.setUint16(8, META, true);
  view.setUint32(16, 0xed0cdaed, true);
  view.setUint32(20, 2, true);
  view.setUint32(24, PAGE, true);
  view.setBigUint64(32, 2n, true);
  view.setBigUint64(48, 0xffffffffffffffffn, true);
  view.setBigUint64(56, BigInt(end), true);
  view.setBigUint64(64, BigInt(id), true);
  view.setBigUint64(72, fnv1a(bytes.subarray(16, 72)), true);
  return bytes;
}

function sortedByKey<T>(list: (readonly [Uint8Array, T])[]): (readonly [Uint8Array, T])[] {
  return list.sort(([a], [b]) => compareBytes(a, b));
}

function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}
