/**
 * Interns the subjects that have messages in a stream. Ids start at 1 and are reused after a subject is deleted. The
 * names share a few buffers and are found through a hash table, so a subject costs only its bytes and a few numbers.
 *
 * An id never changes, because searches keep ids between their steps. Memory is therefore returned by the page: a new subject
 * gets an id of the lowest page with room, and a page that has become empty is replaced by a small one.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { pieceOf, type PieceReader } from "../../protocol/bytes/pieces.ts";
import type { Offset, Sequence } from "../../protocol/units.ts";
import { HashSlots } from "./hash_slots.ts";
import { CELLS, COUNT, FIRST, HASH, LAST, LENGTH, PAGE_ROWS, PAGE_SHIFT, START, SubjectPage } from "./subject_page.ts";
import type { SubjectPatterns } from "./subject_patterns.ts";
import { TokenHashes } from "./token_hashes.ts";

/** A wildcard lookup in fewer subjects reads every name. */
const HASHED_FROM = 1_024;
/** An empty page with fewer rows is kept. */
const RELEASED_FROM = 256;
const PAGE_CELLS = PAGE_ROWS * CELLS;

/** An id's cells, its share of the hash slots, and its token hashes. */
const ID_MEMORY = 4 * CELLS + 11 + 12;
/** Name buffers have spare capacity. */
const NAME_MEMORY = 1.25;

/** Returns what a subject with a name of this length takes in a table. */
export function memoryOfSubject(length: number): number {
  return ID_MEMORY + NAME_MEMORY * length;
}

export class SubjectTable {
  #pages = [emptyPage(0)];
  /** The highest id ever allocated. */
  #highest = 0;
  /** The pages before this one are full. */
  #firstWithRoom = 0;
  /** While pages are views of a summary's buffers: the subjects that the summary had. */
  #restoredSize = 0;
  readonly #hashOf = (id: number): number => this.#cell(id, HASH);
  #slots = new HashSlots(this.#hashOf);
  /** The number of subjects. */
  size = 0;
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

  /** The estimated bytes. The id of a deleted subject keeps its memory until its page is empty. */
  get memory(): number {
    return this.#pages.reduce((sum, page) => sum + ID_MEMORY * page.rows + NAME_MEMORY * page.nameBytes, -ID_MEMORY);
  }

  /** Returns a copy-on-write view for looking up the current names by id. */
  share(): SubjectTable {
    const shared = new SubjectTable(this.#seed);
    shared.#pages = this.#pages.map((page) => page.share());
    return shared;
  }

  /** Serializes the table for {@link fromPieces}: its counters, then all cells, all slots and all names. */
  *pieces(): Iterable<Uint8Array> {
    const cells = new Uint32Array((this.#highest + 1) * CELLS);
    const names = new Uint8Array(this.#pages.reduce((sum, { nameBytes }) => sum + nameBytes, 0));
    this.#pages.reduce((used, page, i) => {
      const rows = cells.subarray(i * PAGE_CELLS, (i + 1) * PAGE_CELLS);
      rows.set(page.cells.subarray(0, rows.length));
      return page.packNames(rows, names, used);
    }, 0);
    let free = 0;
    for (let id = this.#highest, at = id * CELLS; id > 0; id--, at -= CELLS) {
      if (cells[at + LENGTH] === 0 && cells[at + COUNT] === 0) [cells[at + START], free] = [free, id];
    }
    // The fourth number counts the bytes of deleted names.
    yield pieceOf(Float64Array.of(this.#seed, this.#highest, free, 0, this.size));
    yield pieceOf(cells);
    yield pieceOf(this.#slots.merged());
    yield names;
  }

  /** Throws PiecesMissing. */
  static fromPieces(pieces: PieceReader): SubjectTable {
    const [seed, highest, , , size] = pieces.numbers() as unknown as [number, number, number, number, number];
    const [cells, , names] = [pieces.words(), pieces.words(), pieces.bytes()];
    const table = new SubjectTable(seed);
    table.#highest = highest;
    table.size = table.#restoredSize = size;
    table.#pages = Array.from(
      { length: (highest >> PAGE_SHIFT) + 1 },
      (_, i) => SubjectPage.restored(cells.subarray(i * PAGE_CELLS, (i + 1) * PAGE_CELLS), names, i * PAGE_ROWS),
    );
    table.#slots = new HashSlots(table.#hashOf, size);
    for (let id = 1, at = CELLS; id <= highest; id++, at += CELLS) {
      if (cells[at + LENGTH]! > 0 || cells[at + COUNT]! > 0) table.#slots.add(id, cells[at + HASH]!);
    }
    if (highest >= HASHED_FROM) table.#hashTokens();
    for (const place of table.#pages.keys()) table.#releaseIfEmpty(place);
    return table;
  }

  /** Returns the subject's id, or 0 if it is not in the table. */
  find({ bytes, start, end }: ByteRun): number {
    return this.#search(bytes, start, end, this.#hash(bytes, start, end));
  }

  /** Returns the subject's id, and adds the subject if it is new. */
  take(name: ByteRun): number {
    const { bytes, start, end } = name;
    const hash = this.#hash(bytes, start, end);
    const known = this.#search(bytes, start, end, hash);
    if (known !== 0) return known;
    const page = this.#pageWithRoom();
    const isReused = page.free !== 0;
    const id = page.free || this.#firstWithRoom * PAGE_ROWS + page.rows++;
    if (isReused) page.free = this.#cell(id, START);
    this.#highest = Math.max(this.#highest, id);
    page.put(rowOf(id), hash, name, isReused);
    this.#slots.add(id, hash);
    this.size++;
    if (this.#tokens !== undefined) this.#tokens.add(id);
    else if (id >= HASHED_FROM) this.#hashTokens();
    return id;
  }

  delete(id: number): void {
    this.#slots.delete(id, this.#hashOf(id));
    this.#pageOf(id).clear(rowOf(id), id);
    this.size--;
    this.#firstWithRoom = Math.min(this.#firstWithRoom, id >> PAGE_SHIFT);
    this.#releaseIfEmpty(id >> PAGE_SHIFT);
  }

  #pageWithRoom(): SubjectPage {
    for (;; this.#firstWithRoom++) {
      const page = this.#pages[this.#firstWithRoom] ??= new SubjectPage(new Uint32Array(PAGE_CELLS));
      if (page.free !== 0 || page.rows < PAGE_ROWS) return page;
    }
  }

  #releaseIfEmpty(place: number): void {
    const page = this.#pages[place];
    if (page === undefined || page.size > 0 || page.rows < RELEASED_FROM) return;
    this.#pages[place] = emptyPage(place);
    this.#tokens?.release(place * PAGE_ROWS, (place + 1) * PAGE_ROWS);
    if (2 * this.size >= this.#restoredSize) return;
    this.#restoredSize = 0;
    for (const each of this.#pages) each.detach();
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

  /** Returns the earliest message that is the last of a matching subject, or 0. */
  oldestLastValue(patterns: SubjectPatterns): Sequence {
    let first = Infinity;
    let id = 0;
    for (let found = 0; found < HASHED_FROM; found++) {
      if ((id = this.nextMatch(patterns, id)) === 0) return found === 0 ? 0 : first;
      first = Math.min(first, this.last(id));
    }
    // Many subjects match, so comparing the sequences first is cheaper.
    while (++id <= this.#highest) {
      if (this.count(id) > 0 && this.last(id) < first && this.matches(patterns, id)) first = this.last(id);
    }
    return first;
  }

  matches(patterns: SubjectPatterns, id: number): boolean {
    const queries = this.#tokens && patterns.queries;
    return (queries === undefined || this.#tokens!.mayMatch(queries, id)) && patterns.matches(this.name(id));
  }

  /** As {@link matches}, for many ids. It is valid until the table changes. */
  matcher(patterns: SubjectPatterns): (id: number) => boolean {
    const tokens = this.#tokens;
    const { queries, matches } = patterns;
    if (tokens === undefined || queries === undefined) return (id) => matches(this.name(id));
    return (id) => tokens.mayMatch(queries, id) && matches(this.name(id));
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
    return this.#pageOf(id).name(rowOf(id));
  }

  /** Counts a new last message of the subject. Returns the previous one, or 0. */
  append(id: number, sequence: Sequence): Sequence {
    const page = this.#pageOf(id);
    const row = rowOf(id);
    const previous = page.cells[row + COUNT]!++ === 0 ? 0 : page.sequenceAt(row + LAST);
    if (previous === 0) page.setSequence(row + FIRST, sequence);
    page.setSequence(row + LAST, sequence);
    return previous;
  }

  count(id: number): number {
    return this.#cell(id, COUNT);
  }

  setCount(id: number, count: number): void {
    this.#pageOf(id).cells[rowOf(id) + COUNT] = count;
  }

  first(id: number): Sequence {
    return this.#pageOf(id).sequenceAt(rowOf(id) + FIRST);
  }

  setFirst(id: number, first: Sequence): void {
    this.#pageOf(id).setSequence(rowOf(id) + FIRST, first);
  }

  last(id: number): Sequence {
    return this.#pageOf(id).sequenceAt(rowOf(id) + LAST);
  }

  setLast(id: number, last: Sequence): void {
    this.#pageOf(id).setSequence(rowOf(id) + LAST, last);
  }

  #pageOf(id: number): SubjectPage {
    return this.#pages[id >> PAGE_SHIFT]!;
  }

  #cell(id: number, field: number): number {
    return this.#pageOf(id).cells[rowOf(id) + field] ?? 0;
  }

  /** FNV-1a. */
  #hash(bytes: Uint8Array, start: Offset, end: Offset): number {
    let hash = this.#seed;
    for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
    return (hash ^ hash >>> 15) >>> 0;
  }

  #search(bytes: Uint8Array, start: Offset, end: Offset, hash: number): number {
    const slots = this.#slots.of(hash);
    const mask = slots.length - 1;
    for (let slot = hash & mask;; slot = slot + 1 & mask) {
      const id = slots[slot]!;
      if (id === 0 || this.#pageOf(id).holds(rowOf(id), hash, bytes, start, end)) return id;
    }
  }
}

/** No subject has the id 0, so the first page begins with its second row. */
function emptyPage(place: number): SubjectPage {
  const page = new SubjectPage();
  if (place === 0) page.rows = 1;
  return page;
}

/** Returns the index of the id's first cell in its page. */
function rowOf(id: number): number {
  return (id & PAGE_ROWS - 1) * CELLS;
}
