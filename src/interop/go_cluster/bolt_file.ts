/**
 * Reads a bbolt database, a copy-on-write B+tree in which a Go node keeps its log. All numbers are little-endian. Pages
 * are read one at a time, because the file may be much larger than its live data.
 */
import type { OpenFile } from "../../ports/files.ts";
import type { Offset } from "../../protocol/units.ts";
import { compareBytes, viewOf } from "../../protocol/bytes/bytes.ts";
import { GoFileCorrupt } from "./corruption.ts";

const BRANCH = 1, LEAF = 2, META = 4;
const PAGE_HEADER = 16;
const ELEMENT = 16;
const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** Bytes of a meta page up to the end of its checksum. */
const META_SIZE = 80;
/** Real trees are much shallower; a greater depth indicates a cycle. */
const MAX_DEPTH = 32;
/** The maximum size of a page including its overflow pages. */
const LARGEST_PAGE = 1024 * 1024 * 1024;

interface Meta {
  readonly pageSize: number;
  readonly root: number;
  /** The first page that was never used. */
  readonly end: number;
  readonly transaction: bigint;
}

/** A named part of the database, with its own pages or inline in its parent's page. */
export interface Bucket {
  readonly root: number;
  readonly inline: Page | undefined;
}

/** A page's elements; `at` is its offset in the file. */
interface Page {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly at: Offset;
}

/** Receives each entry in key order. Key and value are valid only during the call. Return `false` to stop. */
export type EntryVisitor = (key: Uint8Array, value: Uint8Array, at: Offset) => boolean;

export class BoltFile {
  /** Set if the newest meta page is unreadable and the previous one is used. */
  readonly fallback: string | undefined;
  readonly #file: OpenFile;
  readonly #size: Offset;
  readonly #meta: Meta;

  /** Throws GoFileCorrupt. */
  constructor(file: OpenFile) {
    this.#file = file;
    this.#size = file.size();
    const metas = this.#metas();
    const newest = metas.reduce<Meta | undefined>(
      (best, one) => one !== undefined && (best === undefined || one.transaction > best.transaction) ? one : best,
      undefined,
    );
    if (newest === undefined) throw this.#corrupt(0, "it has no valid meta page");
    this.#meta = newest;
    const isWhole = metas.every((meta) => meta !== undefined);
    if (!isWhole) this.fallback = `${file.path}: one of its two meta pages is corrupt, the other one is used`;
  }

  /** All buckets, by name. Throws GoFileCorrupt. */
  buckets(): Map<string, Bucket> {
    const found = new Map<string, Bucket>();
    this.#walk(this.#page(this.#meta.root), undefined, 0, (key, value, at, flags) => {
      if ((flags & 1) === 0 || value.length < PAGE_HEADER) return true;
      const root = Number(viewOf(value).getBigUint64(0, true));
      const bytes = value.slice(PAGE_HEADER);
      const inline = root === 0 ? { bytes, view: viewOf(bytes), at: at + PAGE_HEADER } : undefined;
      if (inline !== undefined && bytes.length < PAGE_HEADER) throw this.#corrupt(at, "a bucket ends early");
      found.set(new TextDecoder().decode(key), { root, inline });
      return true;
    });
    return found;
  }

  /** Visits the entries of a bucket from key `from` on. Throws GoFileCorrupt. */
  read(bucket: Bucket, visit: EntryVisitor, from?: Uint8Array): void {
    this.#walk(bucket.inline ?? this.#page(bucket.root), from, 0, (key, value, at) => visit(key, value, at));
  }

  #walk(
    page: Page,
    from: Uint8Array | undefined,
    depth: number,
    visit: (key: Uint8Array, value: Uint8Array, at: Offset, flags: number) => boolean,
  ): boolean {
    const { view, at } = page;
    if (depth > MAX_DEPTH) throw this.#corrupt(at, "its pages form a circle");
    const flags = view.getUint16(8, true);
    const count = view.getUint16(10, true);
    if (flags !== BRANCH && flags !== LEAF) throw this.#corrupt(at, `a page with flags ${flags} instead of entries`);
    if (PAGE_HEADER + count * ELEMENT > page.bytes.length) throw this.#corrupt(at, `${count} entries in one page`);
    for (let i = 0; i < count; i++) {
      const element = PAGE_HEADER + i * ELEMENT;
      if (flags === BRANCH) {
        // An element's subtree holds the keys from its own key up to, but not including, the next element's.
        if (from !== undefined && i + 1 < count && compareBytes(this.#branchKey(page, element + ELEMENT), from) <= 0) {
          continue;
        }
        const child = Number(view.getBigUint64(element + 8, true));
        if (!this.#walk(this.#page(child), from, depth + 1, visit)) return false;
        continue;
      }
      const start = element + view.getUint32(element + 4, true);
      const middle = start + view.getUint32(element + 8, true);
      const end = middle + view.getUint32(element + 12, true);
      if (end > page.bytes.length) throw this.#corrupt(at + element, "an entry reaches beyond its page");
      const key = page.bytes.subarray(start, middle);
      if (from !== undefined && compareBytes(key, from) < 0) continue;
      if (!visit(key, page.bytes.subarray(middle, end), at + middle, view.getUint32(element, true))) return false;
    }
    return true;
  }

  #branchKey({ bytes, view, at }: Page, element: number): Uint8Array {
    const start = element + view.getUint32(element, true);
    const end = start + view.getUint32(element + 4, true);
    if (end > bytes.length) throw this.#corrupt(at + element, "a key reaches beyond its page");
    return bytes.subarray(start, end);
  }

  /** Reads a page with its overflow pages. */
  #page(id: number): Page {
    const { pageSize, end } = this.#meta;
    const at = id * pageSize;
    if (id < 2 || id >= end || at + pageSize > this.#size) throw this.#corrupt(at, `page ${id} is not in the file`);
    const first = this.#read(at, pageSize);
    const view = viewOf(first);
    const found = view.getBigUint64(0, true);
    if (found !== BigInt(id)) throw this.#corrupt(at, `page ${found} is where page ${id} should be`);
    const overflow = view.getUint32(12, true);
    if (overflow === 0) return { bytes: first, view, at };
    const whole = (overflow + 1) * pageSize;
    if (at + whole > this.#size || whole > LARGEST_PAGE) {
      throw this.#corrupt(at, `page ${id} ends beyond the end of the file`);
    }
    const bytes = this.#read(at, whole);
    return { bytes, view: viewOf(bytes), at };
  }

  /** Reads the two meta pages; a corrupt one is `undefined`. */
  #metas(): (Meta | undefined)[] {
    const first = this.#metaAt(0);
    if (first !== undefined) return [first, this.#metaAt(first.pageSize)];
    for (let pageSize = 1024; pageSize <= 1024 << 14; pageSize *= 2) {
      const second = this.#metaAt(pageSize);
      if (second?.pageSize === pageSize) return [undefined, second];
    }
    return [];
  }

  #metaAt(at: Offset): Meta | undefined {
    if (at + META_SIZE > this.#size) return undefined;
    const bytes = this.#read(at, META_SIZE);
    const view = viewOf(bytes);
    const isMeta = (view.getUint16(8, true) & META) !== 0 && view.getUint32(16, true) === MAGIC &&
      view.getUint32(20, true) === VERSION;
    if (!isMeta || view.getBigUint64(72, true) !== fnv1a(bytes.subarray(16, 72))) return undefined;
    const pageSize = view.getUint32(24, true);
    if (pageSize < 1024 || pageSize > 1024 << 14) return undefined;
    return {
      pageSize,
      root: Number(view.getBigUint64(32, true)),
      end: Number(view.getBigUint64(56, true)),
      transaction: view.getBigUint64(64, true),
    };
  }

  #read(at: Offset, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    const read = this.#file.readAt(bytes, at);
    if (read < length) throw this.#corrupt(at + read, "the file ends early");
    return bytes;
  }

  #corrupt(at: Offset, problem: string): GoFileCorrupt {
    return new GoFileCorrupt(this.#file.path, at, problem);
  }
}

/** The checksum of a meta page: FNV-1a of 64 bits. */
export function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
