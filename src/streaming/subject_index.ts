/**
 * The contents of an indexed stream, by sequence and by subject. The index is replicated, so every node decides retention
 * alike.
 */
import type { ByteRun } from "../protocol/bytes.ts";
import { pieceOf, type PieceReader } from "../protocol/pieces.ts";
import { hasWildcard } from "../protocol/subjects.ts";
import { anyByteFilter, byteFilter } from "../protocol/subject_filter.ts";
import type { Sequence } from "../protocol/units.ts";
import { EndingMessages } from "./ending_messages.ts";
import { MessageRows } from "./message_rows.ts";
import type { RemovedMessage, StreamContents } from "./stream_contents.ts";
import { Subject } from "./subject.ts";
import { SubjectTable } from "./subject_table.ts";

export interface IndexWatcher {
  added(sequence: Sequence, subject: ByteRun): void;
  /** The message is about to go. */
  removing(sequence: Sequence, subject: Subject): void;
  /** The index changed in a way that was not reported message by message. */
  restored(): void;
}

/** Steps from message to message that are taken before as many rows are looked through that take as long. */
const STEPS = 16;
const ROWS = 512;
/** From this size on, replacing the index is cheaper than removing every message. */
const CLEARED_FROM = 4_096;

export class SubjectIndex implements StreamContents {
  readonly #seed: number;
  #rows = new MessageRows();
  /** For {@link Subject}. */
  table: SubjectTable;
  readonly watchers = new Set<IndexWatcher>();
  ending = new EndingMessages();
  /** Not yet where a server alone has to read its store first: then nothing is concluded from what is missing. */
  isComplete = true;
  /** How many messages there are. */
  size = 0;
  /** Of subjects, headers and data, with what a store adds to each. */
  bytes = 0;

  /**
   * The messages removed since the last checkpoint, except those that were the first one; `undefined` when there are no
   * checkpoints.
   */
  removals: Sequence[] | undefined;

  /** `seed`: any number that those who publish do not know. */
  constructor(seed = 0) {
    this.#seed = seed;
    this.table = new SubjectTable(seed);
  }

  /** The messages and subjects that there are now, to be visited whatever becomes of this. */
  share(): SubjectIndex {
    const shared = new SubjectIndex();
    shared.#rows = this.#rows.share();
    shared.table = this.table.share();
    shared.size = this.size;
    return shared;
  }

  /** Returns the sequences as they are now, unaffected by later changes. */
  shareSequences(): Pick<StreamContents, "has"> {
    const rows = this.#rows.share();
    return { has: (sequence) => rows.find(sequence) };
  }

  /** All that it knows, for {@link restore}. */
  *pieces(): Iterable<Uint8Array> {
    yield pieceOf(Float64Array.from([this.size, this.bytes].concat(this.ending.pairs)));
    yield* this.#rows.pieces();
    yield* this.table.pieces();
  }

  /** Takes over what another one knew. Throws PiecesMissing: then nothing has changed. */
  restore(pieces: PieceReader): void {
    const numbers = pieces.numbers();
    const rows = MessageRows.fromPieces(pieces);
    this.table = SubjectTable.fromPieces(pieces);
    this.#rows = rows;
    this.size = numbers[0]!;
    this.bytes = numbers[1]!;
    for (let i = 2; i < numbers.length; i += 2) this.ending.add(numbers[i]!, numbers[i + 1]!, this);
  }

  /** Takes over what another one knows, which is not used any more. */
  adopt(other: SubjectIndex): void {
    this.#rows = other.#rows;
    this.table = other.table;
    this.ending = other.ending;
    this.size = other.size;
    this.bytes = other.bytes;
  }

  /** 0 when there is no message. */
  get first(): Sequence {
    return this.#rows.first;
  }

  /** There is none behind this one. */
  get last(): Sequence {
    return this.#rows.last;
  }

  /** How many subjects have messages. */
  get subjectCount(): number {
    return this.table.size;
  }

  /** `undefined`: it has no messages. */
  subject(name: string | ByteRun): Subject | undefined {
    const id = this.table.find(runOf(name));
    return id === 0 ? undefined : new Subject(this, id);
  }

  /** Those of which there are messages. */
  *subjects(pattern = ">"): Iterable<Subject> {
    if (hasWildcard(pattern)) return yield* this.subjectsOf([pattern]);
    const only = this.subject(pattern);
    if (only !== undefined) yield only;
  }

  /** Those that match one of these patterns at least, each once; without any, all. */
  *subjectsOf(patterns: readonly string[]): Iterable<Subject> {
    if (patterns.length > 0 && !patterns.some(hasWildcard)) {
      for (const pattern of new Set(patterns)) yield* this.subjects(pattern);
      return;
    }
    const isWanted = anyByteFilter(patterns);
    for (const id of this.table.candidates(patterns)) if (isWanted(this.table.name(id))) yield new Subject(this, id);
  }

  /** The last message whose subject matches; 0: there is none. */
  lastOf(pattern: string): Sequence {
    if (pattern === ">" && this.has(this.last)) return this.last;
    let last = 0;
    for (const subject of this.subjects(pattern)) last = Math.max(last, subject.last);
    return last;
  }

  has(sequence: Sequence): boolean {
    return this.#rows.find(sequence);
  }

  /** The first message from `from` on whose subject matches; 0: there is none. */
  firstOf(pattern: string, from: Sequence): Sequence {
    if (!hasWildcard(pattern)) return this.subject(pattern)?.firstFrom(from) ?? 0;
    const isWanted = byteFilter(pattern);
    let first = 0;
    this.#rows.visit(from, (sequence, id) => {
      if (isWanted(this.table.name(id))) first = sequence;
      return first === 0;
    });
    return first;
  }

  /** Visits messages from `from` on, in order, until `visitor` answers `false`. */
  visit(from: Sequence, visitor: (sequence: Sequence, subject: Subject, size: number) => boolean): void {
    this.#rows.visit(from, (sequence, id, size) => visitor(sequence, new Subject(this, id), size));
  }

  visitSequences(from: Sequence, visitor: (sequence: Sequence) => boolean): void {
    this.#rows.visit(from, visitor);
  }

  /** `sequence` follows on all that ever were. */
  add(sequence: Sequence, name: string | ByteRun, size: number): Subject {
    const run = runOf(name);
    const id = this.table.take(run);
    this.addTo(id, sequence, size);
    for (const watcher of this.watchers) watcher.added(sequence, run);
    return new Subject(this, id);
  }

  /** As {@link add}, for the subject of that number, while nobody watches. */
  addTo(id: number, sequence: Sequence, size: number): void {
    const { table } = this;
    const count = table.count(id);
    if (count === 0) table.setFirst(id, sequence);
    else this.#setNext(table.last(id), sequence);
    table.setLast(id, sequence);
    table.setCount(id, count + 1);
    this.#rows.push(sequence, id, size);
    this.size++;
    this.bytes += size;
  }

  /** All messages that are left, in order. */
  sequences(): Sequence[] {
    const sequences: Sequence[] = [];
    this.#rows.visit(0, (sequence) => sequences.push(sequence) > 0);
    return sequences;
  }

  /** What a message counts in {@link bytes}; 0: there is none. */
  sizeAt(sequence: Sequence): number {
    return this.#rows.find(sequence) ? this.#rows.size : 0;
  }

  /** Answers what is gone now; `undefined`: there was no such message. */
  remove(sequence: Sequence): RemovedMessage | undefined {
    const rows = this.#rows;
    const { table } = this;
    if (!rows.find(sequence)) return undefined;
    const { subject: id, size, next } = rows;
    const name = table.name(id);
    for (const watcher of this.watchers) watcher.removing(sequence, new Subject(this, id));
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
    return { name, size };
  }

  removeBefore(sequence: Sequence): void {
    if (sequence > this.last && this.size >= CLEARED_FROM) return this.#clear();
    for (let { first } = this; first > 0 && first < sequence; first = this.first) this.remove(first);
  }

  #clear(): void {
    this.adopt(new SubjectIndex(this.#seed));
    for (const watcher of this.watchers) watcher.restored();
  }

  /** Takes a message back in that was removed. */
  putBack(sequence: Sequence, name: string | ByteRun, size: number): void {
    const { table } = this;
    const id = table.take(runOf(name));
    const count = table.count(id);
    const before = count === 0 || sequence < table.first(id) ? 0 : this.lastBefore(id, sequence);
    const next = before > 0 ? this.nextTo(before) : count === 0 ? 0 : table.first(id);
    this.#rows.putBack(sequence, id, size);
    this.#rows.next = next;
    if (before > 0) this.#setNext(before, sequence);
    else table.setFirst(id, sequence);
    if (next === 0) table.setLast(id, sequence);
    table.setCount(id, count + 1);
    this.size++;
    this.bytes += size;
    for (const watcher of this.watchers) watcher.restored();
  }

  /** `undefined`: there is no such message. */
  subjectAt(sequence: Sequence): Subject | undefined {
    return this.#rows.find(sequence) ? new Subject(this, this.#rows.subject) : undefined;
  }

  /** The message of the same subject that follows on this one; 0: there is none. */
  nextTo(sequence: Sequence): Sequence {
    return this.#rows.find(sequence) ? this.#rows.next : 0;
  }

  #setNext(sequence: Sequence, next: Sequence): void {
    this.#rows.find(sequence);
    this.#rows.next = next;
  }

  /**
   * A subject's last message before `sequence`; 0: there is none. Searched from its first one on and from `sequence` back by turns,
   * as either may be near.
   */
  lastBefore(id: number, sequence: Sequence): Sequence {
    const rows = this.#rows;
    let before = this.table.first(id);
    if (before >= sequence) return 0;
    for (let reached = sequence;;) {
      for (let step = 0; step < STEPS; step++) {
        const next = this.nextTo(before);
        if (next === 0 || next >= sequence) return before;
        before = next;
      }
      reached = rows.goBack(reached, id, ROWS);
      if (rows.subject === id) return reached;
    }
  }
}

const encoder = new TextEncoder();

function runOf(name: string | ByteRun): ByteRun {
  if (typeof name !== "string") return name;
  const bytes = encoder.encode(name);
  return { bytes, start: 0, end: bytes.length };
}
