/**
 * Interns the subjects that have messages in a stream. Ids start at 1 and are reused after a subject is deleted. The
 * names share one buffer and are found through a hash table, so a subject costs only its bytes and a few numbers.
 */
import { type ByteRun, copyBytes, sameBytes } from "../../protocol/bytes.ts";
import { pieceOf, type PieceReader } from "../../protocol/pieces.ts";
import { fromHalves, type Offset, type Sequence } from "../../protocol/units.ts";
import type { SubjectPatterns } from "./subject_patterns.ts";
import { TokenHashes } from "./token_hashes.ts";

/**
 * The cells of a subject: the location and hash of its name, its message count, and its first and last sequence in two
 * cells each.
 */
const START = 0;
const LENGTH = 1;
const HASH = 2;
const COUNT = 3;
const FIRST = 4;
const LAST = 6;
const CELLS = 8;
const HALF = 2 ** 32;

/** A wildcard lookup in fewer subjects reads every name. */
const HASHED_FROM = 1_024;

const SMALLEST = 16;
const SMALLEST_BYTES = 256;

export class SubjectTable {
  #cells = new Uint32Array(SMALLEST * CELLS);
  /** The highest id ever allocated. */
  #highest = 0;
  /** The head of the free list of ids, which is linked through `START`; 0 if the list is empty. */
  #free = 0;
  /** Ids by hash, with open addressing. The length is a power of two, and at least half of the slots are 0. */
  #slots = new Uint32Array(2 * SMALLEST);
  /** Append-only, so a caller may keep a run of these bytes. */
  #bytes = new Uint8Array(SMALLEST_BYTES);
  #used: Offset = 0;
  /** The bytes of deleted subjects. */
  #idle = 0;
  /** The number of subjects. */
  size = 0;
  /** A view shares `#cells`. */
  #isShared = false;
  /** A secret hash seed, so that publishers cannot choose subjects that collide. */
  readonly #seed: number;
  /** Kept from {@link HASHED_FROM} subjects on. Building it for the first lookup would stall the server. */
  #tokens: TokenHashes | undefined;

  constructor(seed: number) {
    this.#seed = seed;
  }

  get highest(): number {
    return this.#highest;
  }

  /** Returns a copy-on-write view for looking up the current names by id. */
  share(): SubjectTable {
    const shared = new SubjectTable(this.#seed);
    shared.#cells = this.#cells;
    shared.#bytes = this.#bytes;
    this.#isShared = true;
    return shared;
  }

  /** Copies the cells if a view shares them. It must be called before an existing name's cells change. */
  #own(): Uint32Array {
    if (this.#isShared) this.#cells = this.#cells.slice();
    this.#isShared = false;
    return this.#cells;
  }

  /** Serializes the table for {@link fromPieces}. */
  *pieces(): Iterable<Uint8Array> {
    yield pieceOf(Float64Array.of(this.#seed, this.#highest, this.#free, this.#idle, this.size));
    yield pieceOf(this.#cells.subarray(0, (this.#highest + 1) * CELLS));
    yield pieceOf(this.#slots);
    yield this.#bytes.subarray(0, this.#used);
  }

  /** Throws PiecesMissing. */
  static fromPieces(pieces: PieceReader): SubjectTable {
    const [seed, highest, free, idle, size] = pieces.numbers() as unknown as [number, number, number, number, number];
    const table = new SubjectTable(seed);
    table.#highest = highest;
    table.#free = free;
    table.#idle = idle;
    table.size = size;
    table.#cells = pieces.words();
    table.#slots = pieces.words();
    table.#bytes = pieces.bytes();
    table.#used = table.#bytes.length;
    if (highest >= HASHED_FROM) table.#hashTokens();
    return table;
  }

  /** Returns the subject's id, or 0 if it is not in the table. */
  find({ bytes, start, end }: ByteRun): number {
    return this.#slots[this.#slotOf(bytes, start, end, this.#hash(bytes, start, end))]!;
  }

  /** Returns the subject's id, and adds the subject if it is new. */
  take({ bytes, start, end }: ByteRun): number {
    const hash = this.#hash(bytes, start, end);
    const slot = this.#slotOf(bytes, start, end, hash);
    const known = this.#slots[slot]!;
    if (known !== 0) return known;
    const id = this.#free || ++this.#highest;
    const at = id * CELLS;
    if (at >= this.#cells.length) this.#cells = enlarged(this.#cells, this.#cells.length + CELLS);
    if (id === this.#free) this.#free = this.#own()[at + START]!;
    this.#cells.fill(0, at, at + CELLS);
    const place = this.#keep(bytes, start, end);
    // Growing the name buffer may have replaced `#cells`.
    const cells = this.#cells;
    cells[at + START] = place;
    cells[at + LENGTH] = end - start;
    cells[at + HASH] = hash;
    this.#slots[slot] = id;
    if (this.#tokens !== undefined) this.#tokens.add(id);
    else if (id >= HASHED_FROM) this.#hashTokens();
    if (++this.size * 2 > this.#slots.length) this.#spread();
    return id;
  }

  delete(id: number): void {
    const cells = this.#own();
    const at = id * CELLS;
    this.#empty(id);
    this.#idle += cells[at + LENGTH]!;
    cells[at + COUNT] = cells[at + LENGTH] = 0;
    cells[at + START] = this.#free;
    this.#free = id;
    this.size--;
  }

  /** Returns the ids of the subjects that have messages. */
  *ids(): Iterable<number> {
    for (let id = 1; id <= this.#highest; id++) if (this.count(id) > 0) yield id;
  }

  /** Returns the first id after `after` whose subject has messages and matches, or 0. */
  nextMatch(patterns: SubjectPatterns, after: number): number {
    const tokens = this.#tokens;
    const queries = tokens && patterns.queries;
    for (let id = after + 1; id <= this.#highest; id++) {
      if (queries !== undefined && (id = tokens!.next(queries, id)) === 0) break;
      if (id <= this.#highest && this.count(id) > 0 && (patterns.matchesAll || patterns.matches(this.name(id)))) {
        return id;
      }
    }
    return 0;
  }

  matches(patterns: SubjectPatterns, id: number): boolean {
    const queries = this.#tokens && patterns.queries;
    return (queries === undefined || this.#tokens!.mayMatch(queries, id)) && patterns.matches(this.name(id));
  }

  /** Whether all subjects are known to match, as those of a bucket match `$KV.<bucket>.>`. */
  allMatch(patterns: SubjectPatterns): boolean {
    const tokens = this.#tokens;
    return patterns.matchesAll || (tokens !== undefined && patterns.prefixes.some((each) => tokens.allStartWith(each)));
  }

  #hashTokens(): void {
    const tokens = this.#tokens = new TokenHashes((id) => this.name(id <= this.#highest ? id : 0));
    for (let id = 1; id <= this.#highest; id++) tokens.add(id);
  }

  name(id: number): ByteRun {
    const start = this.#cells[id * CELLS + START]!;
    return { bytes: this.#bytes, start, end: start + this.#cells[id * CELLS + LENGTH]! };
  }

  count(id: number): number {
    return this.#cells[id * CELLS + COUNT]!;
  }

  setCount(id: number, count: number): void {
    this.#cells[id * CELLS + COUNT] = count;
  }

  first(id: number): Sequence {
    return this.#sequenceAt(id * CELLS + FIRST);
  }

  setFirst(id: number, first: Sequence): void {
    this.#setSequence(id * CELLS + FIRST, first);
  }

  last(id: number): Sequence {
    return this.#sequenceAt(id * CELLS + LAST);
  }

  setLast(id: number, last: Sequence): void {
    this.#setSequence(id * CELLS + LAST, last);
  }

  #sequenceAt(cell: number): Sequence {
    return fromHalves(this.#cells[cell]!, this.#cells[cell + 1]!);
  }

  #setSequence(cell: number, sequence: Sequence): void {
    this.#cells[cell] = sequence;
    this.#cells[cell + 1] = Math.floor(sequence / HALF);
  }

  /** FNV-1a. */
  #hash(bytes: Uint8Array, start: Offset, end: Offset): number {
    let hash = this.#seed;
    for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
    return (hash ^ hash >>> 15) >>> 0;
  }

  /** Returns the slot that holds the subject, or the free slot that it would take. */
  #slotOf(bytes: Uint8Array, start: Offset, end: Offset, hash: number): number {
    const slots = this.#slots;
    const cells = this.#cells;
    const mask = slots.length - 1;
    for (let slot = hash & mask;; slot = slot + 1 & mask) {
      const at = slots[slot]! * CELLS;
      if (at === 0) return slot;
      if (cells[at + HASH] !== hash) continue;
      const own = cells[at + START]!;
      if (sameBytes(this.#bytes, own, own + cells[at + LENGTH]!, bytes, start, end)) return slot;
    }
  }

  /** Clears the subject's slot, and shifts back the entries that had probed past it. */
  #empty(id: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let gap = this.#cells[id * CELLS + HASH]! & mask;
    while (slots[gap] !== id) gap = gap + 1 & mask;
    for (let slot = gap + 1 & mask; slots[slot] !== 0; slot = slot + 1 & mask) {
      const wanted = this.#cells[slots[slot]! * CELLS + HASH]! & mask;
      if ((slot - wanted & mask) < (slot - gap & mask)) continue;
      slots[gap] = slots[slot]!;
      gap = slot;
    }
    slots[gap] = 0;
  }

  #spread(): void {
    const slots = new Uint32Array(2 * this.#slots.length);
    const mask = slots.length - 1;
    const cells = this.#cells;
    // The table never held more subjects than now, so no id is free.
    for (let id = 1; id <= this.#highest; id++) {
      let slot = cells[id * CELLS + HASH]! & mask;
      while (slots[slot] !== 0) slot = slot + 1 & mask;
      slots[slot] = id;
    }
    this.#slots = slots;
  }

  #keep(bytes: Uint8Array, start: Offset, end: Offset): Offset {
    if (this.#used + end - start > this.#bytes.length) this.#growBytes(end - start);
    const at = this.#used;
    this.#used = copyBytes(bytes, start, end, this.#bytes, at);
    return at;
  }

  /** Reallocates the name buffer with space for `more` bytes. It drops the names of deleted subjects if that pays. */
  #growBytes(more: number): void {
    const before = this.#bytes;
    const isCompacted = this.#idle > this.#used / 8;
    const left = this.#used - (isCompacted ? this.#idle : 0);
    const bytes = this.#bytes = new Uint8Array(Math.max(SMALLEST_BYTES, Math.ceil(left * GROWTH) + more));
    if (!isCompacted) return bytes.set(before.subarray(0, left));
    const cells = this.#own();
    let used = 0;
    for (let at = CELLS; at <= this.#highest * CELLS; at += CELLS) {
      const length = cells[at + LENGTH]!;
      if (length === 0) continue;
      const start = cells[at + START]!;
      cells[at + START] = used;
      used = copyBytes(before, start, start + length, bytes, used);
    }
    this.#used = used;
    this.#idle = 0;
  }
}

/** The growth factor of the buffers. */
const GROWTH = 1.5;

function enlarged(cells: Uint32Array, least: number): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(Math.max(least, Math.ceil(cells.length / CELLS * GROWTH) * CELLS));
  larger.set(cells);
  return larger;
}
