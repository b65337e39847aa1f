/**
 * The message ids that a stream keeps for deduplication. Eviction depends only on replicated times and counts, so all
 * replicas detect the same duplicates.
 *
 * The ids form a queue in pages of typed arrays, and each has a position that never changes. A hash bucket is a chain of
 * positions from the newest to the oldest, and ends at the first position that has left the queue. Eviction therefore
 * only advances the queue's start.
 */
import { copyBytes, grown, sameBytes } from "../../protocol/bytes/bytes.ts";
import { encodeText } from "../../protocol/bytes/text.ts";
import type { Millis, Offset, Sequence } from "../../protocol/units.ts";

/** Beyond this many ids, the oldest are evicted. */
export const IDS_MAX = 1_000_000;

/** The memory of an id beyond its length. */
export const ID_BYTES = 36;

const PAGE_ROWS = 4_096;
const SMALLEST = 16;
/** The average length of a chain stays below this. */
const LOAD_MAX = 2;
/** Beyond this many ids the buckets get their final size, because rehashing more would stall the server. */
const LAST_REHASH = 2 ** 17;
const NO_BUCKETS = new Float64Array(0);

export interface StoredId {
  readonly id: string;
  readonly sequence: Sequence;
  /** Wall time. */
  readonly time: Millis;
}

/** Ids with an earlier time are outside the duplicate window. After a step of the clock that depends on the sequence. */
export type IdCutoff = Millis | ((sequence: Sequence) => Millis);

/** Receives an id in UTF-8. */
export type IdVisitor = (bytes: Uint8Array, start: Offset, end: Offset, sequence: Sequence, time: Millis) => void;

/** Consecutive ids, unaffected by later changes. */
export type IdRun = (visitor: IdVisitor) => void;

/** The id that was encoded last. */
let scratch = new Uint8Array(256);

export class MessageIds {
  /** All but the last are full. */
  #pages: Page[] = [];
  /** The positions of the first page's first row, of the oldest id, and of the next id. 0 is no position. */
  #base = 1;
  #start = 1;
  #end = 1;
  /** The newest position in each bucket. The length is a power of two. */
  #buckets = NO_BUCKETS;
  #size = 0;
  readonly #seed: number;
  /** The newest message that had an id, even if it is outside the duplicate window. */
  newest: Pick<StoredId, "id" | "sequence"> = { id: "", sequence: 0 };

  /** When the newest id was added (wall time). */
  newestTime: Millis = 0;

  /** `seed`: a hash seed that publishers do not know. */
  constructor(seed = 0) {
    this.#seed = seed;
  }

  get size(): number {
    return this.#size;
  }

  /** In bytes. */
  get memory(): number {
    return this.#pages.reduce((sum, page) => sum + page.memory, this.#buckets.byteLength);
  }

  /** Whether {@link forgetBefore} would evict an id. */
  hasOlder(oldest: IdCutoff): boolean {
    return this.#size > 0 && this.#pageAt(this.#start).isOlder(this.#rowAt(this.#start), oldest);
  }

  /** Returns the sequence of the message with this id, or `undefined` if the id is unknown or older than `oldest`. */
  find(id: string, oldest: IdCutoff = -Infinity): Sequence | undefined {
    const position = this.#positionOf(id);
    if (position === 0) return undefined;
    const [page, row] = [this.#pageAt(position), this.#rowAt(position)];
    return page.isOlder(row, oldest) ? undefined : page.sequenceAt(row);
  }

  /** Returns the id of the stream's last message, whose sequence is `last`; empty if it has none. */
  lastId(last: Sequence): string {
    return this.newest.sequence === last ? this.newest.id : "";
  }

  /** An id that is known already keeps its place in the queue. */
  add(stored: StoredId): void {
    const { id, sequence, time } = this.newest = stored;
    this.newestTime = time;
    const length = encode(id);
    const hash = this.#hash(length);
    const known = this.#search(hash, length);
    if (known !== 0) return this.#pageAt(known).set(this.#rowAt(known), sequence, time);
    if (this.#rowAt(this.#end) === 0) this.#pages.push(new Page());
    this.#pages.at(-1)!.push(length, hash, sequence, time);
    this.#end++;
    this.#size++;
    if (this.#end - this.#start > LOAD_MAX * this.#buckets.length) this.#rehash();
    else this.#link(this.#end - 1);
    if (this.#size > IDS_MAX) this.#evict(Infinity, IDS_MAX);
  }

  remove(id: string): void {
    const position = this.#positionOf(id);
    if (position === 0) return;
    this.#pageAt(position).set(this.#rowAt(position), 0, 0);
    this.#size--;
    // A rollback removes the newest ids, and a store can fail for a long time. Their rows must not pile up.
    for (let last; this.#end > this.#start && this.#isRemoved(last = this.#end - 1); this.#end = last) {
      const page = this.#pages.at(-1)!;
      const row = this.#rowAt(last);
      this.#buckets[page.hashAt(row) & this.#buckets.length - 1] = last - page.linkAt(row);
      if (row === 0) this.#pages.pop();
      else page.pop();
    }
  }

  /** Evicts the ids that are older than `oldest`. */
  forgetBefore(oldest: IdCutoff): void {
    if (this.#start < this.#end) this.#evict(oldest, 0);
  }

  /** Returns the ids as they are now, oldest first, in runs of a few thousand. */
  share(): IdRun[] {
    return this.#pages.map((page, i) => page.share(i === 0 ? this.#start - this.#base : 0));
  }

  /** Evicts from the queue's start, up to an id that is not older than `oldest` or until `least` ids are left. */
  #evict(oldest: IdCutoff, least: number): void {
    while (this.#start < this.#end && this.#size > least) {
      if (!this.#isRemoved(this.#start)) {
        if (!this.#pages[0]!.isOlder(this.#start - this.#base, oldest)) break;
        this.#size--;
      }
      if (++this.#start - this.#base < PAGE_ROWS) continue;
      this.#pages.shift();
      this.#base = this.#start;
    }
    if (this.#size > 0) {
      if (this.#buckets.length > Math.max(SMALLEST, 8 * (this.#end - this.#start))) this.#rehash();
      return;
    }
    this.#pages = [];
    this.#buckets = NO_BUCKETS;
    this.#base = this.#start = this.#end;
  }

  #positionOf(id: string): number {
    if (this.#size === 0) return 0;
    const length = encode(id);
    return this.#search(this.#hash(length), length);
  }

  /** Returns the position of the id in {@link scratch}, or 0. */
  #search(hash: number, length: number): number {
    let position = this.#size === 0 ? 0 : this.#buckets[hash & this.#buckets.length - 1]!;
    while (position >= this.#start) {
      const page = this.#pageAt(position);
      const row = this.#rowAt(position);
      if (page.hashAt(row) === hash && page.holds(row, length)) return position;
      position -= page.linkAt(row);
    }
    return 0;
  }

  #link(position: number): void {
    const page = this.#pageAt(position);
    const row = this.#rowAt(position);
    const bucket = page.hashAt(row) & this.#buckets.length - 1;
    page.setLink(row, position - Math.max(this.#buckets[bucket]!, this.#start - 1));
    this.#buckets[bucket] = position;
  }

  #rehash(): void {
    const count = this.#end - this.#start;
    const wanted = count > LAST_REHASH ? Math.max(count, IDS_MAX) : count;
    this.#buckets = new Float64Array(Math.max(SMALLEST, 2 ** Math.floor(Math.log2(wanted))));
    for (let position = this.#start; position < this.#end; position++) this.#link(position);
  }

  #isRemoved(position: number): boolean {
    return this.#pageAt(position).sequenceAt(this.#rowAt(position)) === 0;
  }

  #pageAt(position: number): Page {
    return this.#pages[(position - this.#base) / PAGE_ROWS | 0]!;
  }

  #rowAt(position: number): number {
    return position - this.#base & PAGE_ROWS - 1;
  }

  /** FNV-1a of the id in {@link scratch}. */
  #hash(length: number): number {
    let hash = this.#seed;
    for (let i = 0; i < length; i++) hash = Math.imul(hash ^ scratch[i]!, 0x01000193);
    return hash ^ hash >>> 15;
  }
}

/** Writes the id to {@link scratch} and returns its length. */
function encode(id: string): number {
  if (scratch.length < 3 * id.length) scratch = new Uint8Array(3 * id.length);
  return encodeText(id, scratch, 0);
}

/** The words of a row: where its id ends, the id's hash, and the distance to the next position of its chain. */
const END = 0;
const HASH = 1;
const LINK = 2;
const WORDS = 3;

class Page {
  #words = new Int32Array(SMALLEST * WORDS);
  /** The sequence and the time of each row. The sequence of a removed id is 0. */
  #numbers = new Float64Array(SMALLEST * 2);
  #bytes = new Uint8Array(SMALLEST * SMALLEST);
  #used = 0;
  /** A run shares the arrays, so rows may only be appended without a copy. */
  #isShared = false;

  get memory(): number {
    return this.#words.byteLength + this.#numbers.byteLength + this.#bytes.byteLength;
  }

  /** Appends the id in {@link scratch}. */
  push(length: number, hash: number, sequence: Sequence, time: Millis): void {
    const row = this.#used++;
    const start = startOf(this.#words, row);
    if (row * WORDS === this.#words.length) {
      this.#words = grown(this.#words, new Int32Array(2 * row * WORDS));
      this.#numbers = grown(this.#numbers, new Float64Array(2 * row * 2));
    }
    if (start + length > this.#bytes.length) this.#bytes = grown(this.#bytes, new Uint8Array(2 * start + length));
    this.#words[row * WORDS + END] = copyBytes(scratch, 0, length, this.#bytes, start);
    this.#words[row * WORDS + HASH] = hash;
    this.#numbers[2 * row] = sequence;
    this.#numbers[2 * row + 1] = time;
    if (this.#used === PAGE_ROWS) this.#bytes = this.#bytes.slice(0, start + length);
  }

  pop(): void {
    this.#own();
    this.#used--;
  }

  set(row: number, sequence: Sequence, time: Millis): void {
    this.#own();
    this.#numbers[2 * row] = sequence;
    this.#numbers[2 * row + 1] = time;
  }

  /** Whether the row has the id in {@link scratch}, and is not removed. */
  holds(row: number, length: number): boolean {
    const words = this.#words;
    return this.sequenceAt(row) !== 0 &&
      sameBytes(this.#bytes, startOf(words, row), words[row * WORDS + END]!, scratch, 0, length);
  }

  isOlder(row: number, cutoff: IdCutoff): boolean {
    return this.timeAt(row) < (typeof cutoff === "number" ? cutoff : cutoff(this.sequenceAt(row)));
  }

  sequenceAt(row: number): Sequence {
    return this.#numbers[2 * row]!;
  }

  timeAt(row: number): Millis {
    return this.#numbers[2 * row + 1]!;
  }

  hashAt(row: number): number {
    return this.#words[row * WORDS + HASH]!;
  }

  linkAt(row: number): number {
    return this.#words[row * WORDS + LINK]!;
  }

  /** Runs do not read the links. */
  setLink(row: number, distance: number): void {
    this.#words[row * WORDS + LINK] = distance;
  }

  share(from: number): IdRun {
    const [words, numbers, bytes, used] = [this.#words, this.#numbers, this.#bytes, this.#used];
    this.#isShared = true;
    return (visitor) => {
      for (let row = from; row < used; row++) {
        const sequence = numbers[2 * row]!;
        if (sequence !== 0) {
          visitor(bytes, startOf(words, row), words[row * WORDS + END]!, sequence, numbers[2 * row + 1]!);
        }
      }
    };
  }

  #own(): void {
    if (!this.#isShared) return;
    this.#words = this.#words.slice();
    this.#numbers = this.#numbers.slice();
    this.#bytes = this.#bytes.slice();
    this.#isShared = false;
  }
}

function startOf(words: Int32Array, row: number): Offset {
  return row === 0 ? 0 : words[(row - 1) * WORDS + END]!;
}
