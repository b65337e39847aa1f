/**
 * The contents of an indexed stream, by sequence and by subject. The index is replicated, so every node decides
 * retention alike.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { pieceOf, type PieceReader } from "../../protocol/bytes/pieces.ts";
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import { encodeText } from "../../protocol/bytes/text.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { IndexWatcher } from "./index_watcher.ts";
import { MessageExpiries } from "./message_ttl.ts";
import { MessageRows } from "./message_rows.ts";
import type { RemovedMessage, StreamContents } from "./stream_contents.ts";
import { Subject } from "./subject.ts";
import { SubjectPatterns } from "./subject_patterns.ts";
import { CHAIN_COST, countMatching, findLastMatch, prepareCount, visitMatching } from "./subject_search.ts";
import { SubjectTable } from "./subject_table.ts";

/**
 * A search alternates between this many steps along a subject's chain and this many rows, which cost about the same.
 */
const STEPS = 16;
const ROWS = 512;
/** It begins with these rows, which cost about one step. */
const NEAR_ROWS = 16;
/** From this size on, replacing the index is cheaper than removing every message. */
const CLEARED_FROM = 4_096;

/** The memory of a message, and what its own TTL adds. */
export const ROW_BYTES = 12, TTL_BYTES = 20;

export class SubjectIndex implements StreamContents {
  readonly #seed: number;
  /** The rows and the table are public for {@link Subject} and the searches, which only read them. */
  rows = new MessageRows();
  table: SubjectTable;
  readonly watchers = new Set<IndexWatcher>();
  ending = new MessageExpiries();
  #isInBatch = false;
  isComplete = true;
  readonly fixedSubject = undefined;
  size = 0;
  bytes = 0;
  removals: Sequence[] | undefined;

  /** `seed`: a hash seed that publishers do not know. */
  constructor(seed = 0) {
    this.#seed = seed;
    this.table = new SubjectTable(seed);
  }

  /** Returns a read-only view of the current messages and subjects, unaffected by later changes. */
  share(): SubjectIndex {
    const shared = new SubjectIndex();
    shared.rows = this.rows.share();
    shared.table = this.table.share();
    shared.size = this.size;
    return shared;
  }

  liveRecords(): Pick<StreamContents, "has"> {
    const rows = this.rows.share();
    return { has: (sequence) => rows.find(sequence) };
  }

  /** Serializes the index for {@link restore}. */
  *pieces(): Iterable<Uint8Array> {
    const { pairs } = this.ending;
    const numbers = new Float64Array(2 + pairs.length);
    numbers.set([this.size, this.bytes]);
    numbers.set(pairs, 2);
    yield pieceOf(numbers);
    yield* this.rows.pieces();
    yield* this.table.pieces();
  }

  /** Throws PiecesMissing, and is unchanged then. */
  restore(pieces: PieceReader): void {
    const numbers = pieces.numbers();
    const rows = MessageRows.fromPieces(pieces);
    this.table = SubjectTable.fromPieces(pieces);
    this.rows = rows;
    this.size = numbers[0]!;
    this.bytes = numbers[1]!;
    for (let i = 2; i < numbers.length; i += 2) this.ending.add(numbers[i]!, numbers[i + 1]!, this);
  }

  /** Takes over the data of an index that is not used afterwards. */
  adopt(other: SubjectIndex): void {
    this.rows = other.rows;
    this.table = other.table;
    this.ending = other.ending;
    this.size = other.size;
    this.bytes = other.bytes;
  }

  /** The estimated bytes. */
  get memory(): number {
    return this.rows.memory + this.table.memory + TTL_BYTES * Math.min(this.ending.size, 2 * this.size);
  }

  /** Drops all messages. */
  clear(): void {
    this.#replaceBy(new SubjectIndex(this.#seed));
  }

  get knowsSequences(): boolean {
    return this.isComplete;
  }

  get nextExpiry(): Millis {
    return this.ending.next;
  }

  get first(): Sequence {
    return this.rows.first;
  }

  /** No message follows this sequence, which may itself be removed. */
  get last(): Sequence {
    return this.rows.last;
  }

  get subjectCount(): number {
    return this.table.size;
  }

  subject(name: string | ByteRun): Subject | undefined {
    const id = this.table.find(passingRunOf(name));
    return id === 0 ? undefined : new Subject(this, id);
  }

  subjects(pattern = ">"): Iterable<Subject> {
    if (hasWildcard(pattern)) return this.subjectsOf([pattern]);
    const only = this.subject(pattern);
    return only === undefined ? [] : [only];
  }

  /** Returns each subject that matches one of the patterns once. Without patterns, all match. */
  *subjectsOf(patterns: readonly string[] | SubjectPatterns): Iterable<Subject> {
    const compiled = patterns instanceof SubjectPatterns ? patterns : new SubjectPatterns(patterns);
    if (compiled.isLiteral) {
      for (const pattern of new Set(compiled.patterns)) yield* this.subjects(pattern);
      return;
    }
    const wanted = this.table.allMatch(compiled) ? ALL : compiled;
    for (let id = 0; (id = this.table.nextMatch(wanted, id)) > 0;) yield new Subject(this, id);
  }

  lastOf(pattern: string): Sequence {
    return hasWildcard(pattern)
      ? findLastMatch(this, new SubjectPatterns([pattern]))
      : this.subject(pattern)?.last ?? 0;
  }

  has(sequence: Sequence): boolean {
    return this.rows.find(sequence);
  }

  retains(sequence: Sequence): boolean {
    return this.rows.find(sequence);
  }

  needsRecord(sequence: Sequence): boolean {
    return this.rows.find(sequence);
  }

  gaps(from: Sequence, to: Sequence, most: number): Sequence[] {
    const gaps: Sequence[] = [];
    let next = from;
    const passTo = (sequence: Sequence) => {
      for (; next < sequence && next <= to && gaps.length < most; next++) gaps.push(next);
      next = sequence + 1;
      return next <= to && gaps.length < most;
    };
    this.rows.visit(from, passTo);
    passTo(to + 1);
    return gaps;
  }

  /** Recovery indexes only the messages that the store has. */
  countReadable(): number {
    return this.size;
  }

  firstOf(pattern: string, from: Sequence): Sequence {
    if (!hasWildcard(pattern)) return this.subject(pattern)?.firstFrom(from) ?? 0;
    let first = 0;
    this.visitMatching(new SubjectPatterns([pattern]), from, Infinity, (sequence) => (first = sequence, false));
    return first;
  }

  visitMatching(patterns: SubjectPatterns, from: Sequence, to: Sequence, visitor: (each: Sequence) => boolean): void {
    visitMatching(this, patterns, from, to, visitor);
  }

  countMatching(patterns: SubjectPatterns, from: Sequence): number {
    return countMatching(this, patterns, from);
  }

  prepareCount(patterns: SubjectPatterns, from: Sequence): Sequence {
    return prepareCount(this, patterns, from);
  }

  /** Visits messages from `from` on, in order, until `visitor` returns `false`. */
  visit(from: Sequence, visitor: (sequence: Sequence, subject: Subject, size: number) => boolean): void {
    this.rows.visit(from, (sequence, id, size) => visitor(sequence, new Subject(this, id), size));
  }

  visitSequences(from: Sequence, visitor: (sequence: Sequence) => boolean): void {
    this.rows.visit(from, visitor);
  }

  add(sequence: Sequence, name: string | ByteRun, size: number): Subject {
    const run = runOf(name);
    const id = this.table.take(run);
    this.addTo(id, sequence, size);
    for (const watcher of this.watchers) watcher.added(sequence, run, this.#isInBatch);
    return new Subject(this, id);
  }

  /** As {@link add}, by subject id and without notifying watchers. */
  addTo(id: number, sequence: Sequence, size: number): void {
    const previous = this.table.append(id, sequence);
    if (previous > 0) this.#setNext(previous, sequence);
    this.rows.push(sequence, id, size);
    this.size++;
    this.bytes += size;
  }

  /** Returns the messages in ascending order. */
  sequences(): Sequence[] {
    const sequences: Sequence[] = [];
    this.rows.visit(0, (sequence) => sequences.push(sequence) > 0);
    return sequences;
  }

  sizeAt(sequence: Sequence): number {
    return this.rows.find(sequence) ? this.rows.size : 0;
  }

  remove(sequence: Sequence): RemovedMessage | undefined {
    const { rows, table } = this;
    if (!rows.find(sequence)) return undefined;
    const { subject: id, size, next } = rows;
    const name = table.name(id);
    for (const watcher of this.watchers) watcher.removing(sequence, new Subject(this, id), this.#isInBatch);
    if (sequence !== rows.first) this.removals?.push(sequence);
    const count = table.count(id) - 1;
    if (count === 0) table.delete(id);
    else {
      if (sequence === table.first(id)) table.setFirst(id, next);
      else {
        const before = this.lastBefore(id, sequence);
        this.#setNext(before, next);
        if (next === 0) table.setLast(id, before);
      }
      table.setCount(id, count);
    }
    rows.find(sequence);
    rows.removeFound();
    this.size--;
    this.bytes -= size;
    // A table keeps the memory of its largest size.
    if (this.size === 0 && table.highest >= CLEARED_FROM) this.table = new SubjectTable(this.#seed);
    return { name, size };
  }

  removeBefore(sequence: Sequence): void {
    if (sequence > this.last && this.size >= CLEARED_FROM) {
      for (const watcher of this.watchers) watcher.clearing?.(this.size);
      return this.clear();
    }
    this.inBatch(() => {
      for (let { first } = this; first > 0 && first < sequence; first = this.first) this.remove(first);
    });
  }

  endOfRemovalStep(sequence: Sequence, most: number): Sequence {
    if (sequence - this.first <= most) return sequence;
    let end = sequence;
    let left = most;
    this.visitSequences(0, (each) => {
      if (left-- === 0) end = Math.min(sequence, each);
      return left >= 0 && each < sequence;
    });
    return end;
  }

  followStore(): void {}

  removeAll(sequences: Iterable<Sequence>): void {
    this.inBatch(() => {
      for (const sequence of sequences) this.remove(sequence);
    });
  }

  /** Lets the watchers handle the changes that `change` makes together. It must not read a consumer's selection. */
  inBatch(change: () => void): void {
    if (this.#isInBatch) return change();
    this.#isInBatch = true;
    change();
    this.#isInBatch = false;
    for (const watcher of this.watchers) watcher.flush?.();
  }

  /**
   * Removes the messages of a subject, or all messages, if that is faster than removing them one by one. Returns a
   * function that undoes it, or `undefined` if nothing was removed.
   */
  removeInBulk(name: ByteRun | undefined): (() => void) | undefined {
    const subject = name && this.subject(name);
    const count = name === undefined ? this.size : subject?.count ?? 0;
    if (count < CLEARED_FROM || count * CHAIN_COST < this.size) return undefined;
    if (count < this.size) return this.#removeSubject(subject!);
    const previous = new SubjectIndex();
    previous.adopt(this);
    this.clear();
    return () => this.#replaceBy(previous);
  }

  #removeSubject(subject: Subject): () => void {
    const { id, count } = subject;
    for (const watcher of this.watchers) watcher.removingSubject?.(subject);
    const previous = this.share();
    this.bytes -= this.rows.removeSubject(id, this.removals);
    this.size -= count;
    this.table.delete(id);
    for (const watcher of this.watchers) watcher.restored();
    return () => {
      const rebuilt = new SubjectIndex(this.#seed);
      previous.visit(0, (sequence, { bytes }, size) => (rebuilt.add(sequence, bytes, size), true));
      rebuilt.ending = this.ending;
      this.#replaceBy(rebuilt);
    };
  }

  #replaceBy(other: SubjectIndex): void {
    this.adopt(other);
    for (const watcher of this.watchers) watcher.restored();
  }

  /** Undoes a removal. */
  putBack(sequence: Sequence, name: string | ByteRun, size: number): void {
    const { table } = this;
    const id = table.take(runOf(name));
    const count = table.count(id);
    const before = count === 0 || sequence < table.first(id) ? 0 : this.lastBefore(id, sequence);
    const next = before > 0 ? this.nextTo(before) : count === 0 ? 0 : table.first(id);
    this.rows.putBack(sequence, id, size);
    this.rows.next = next;
    if (before > 0) this.#setNext(before, sequence);
    else table.setFirst(id, sequence);
    if (next === 0) table.setLast(id, sequence);
    table.setCount(id, count + 1);
    this.size++;
    this.bytes += size;
    for (const watcher of this.watchers) watcher.restored();
  }

  subjectAt(sequence: Sequence): Subject | undefined {
    return this.rows.find(sequence) ? new Subject(this, this.rows.subject) : undefined;
  }

  /** Returns the next message of the same subject, or 0. */
  nextTo(sequence: Sequence): Sequence {
    return this.rows.find(sequence) ? this.rows.next : 0;
  }

  #setNext(sequence: Sequence, next: Sequence): void {
    this.rows.find(sequence);
    this.rows.next = next;
  }

  /**
   * Returns a subject's last message before `sequence`, or 0. The search alternates between following the subject's
   * chain forwards and scanning rows backwards from `sequence`, because either end may be near.
   */
  lastBefore(id: number, sequence: Sequence): Sequence {
    const rows = this.rows;
    let before = this.table.first(id);
    if (before >= sequence) return 0;
    for (let reached = sequence, most = NEAR_ROWS;; most = ROWS) {
      reached = rows.goBack(reached, id, most);
      if (rows.subject === id) return reached;
      for (let step = 0; step < STEPS; step++) {
        const next = this.nextTo(before);
        if (next === 0 || next >= sequence) return before;
        before = next;
      }
    }
  }
}

const ALL = new SubjectPatterns([]);
const encoder = new TextEncoder();

const nameBytes = new Uint8Array(768);

/** As {@link runOf}, valid until the next call. Encoding into a new array would cost more than the lookup. */
function passingRunOf(name: string | ByteRun): ByteRun {
  if (typeof name !== "string" || 3 * name.length > nameBytes.length) return runOf(name);
  return { bytes: nameBytes, start: 0, end: encodeText(name, nameBytes, 0) };
}

function runOf(name: string | ByteRun): ByteRun {
  if (typeof name !== "string") return name;
  const bytes = encoder.encode(name);
  return { bytes, start: 0, end: bytes.length };
}
