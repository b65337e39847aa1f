/**
 * The contents of a stream that is also a STAN channel: every sequence from the first to the last, except the deleted
 * ones.
 *
 * Only the deleted sequences are replicated. Each node takes the first sequence and the sizes of existing messages from
 * its own store, so the outcome of an operation must not depend on them.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { matches } from "../../protocol/subjects/subjects.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { DeletedSequences } from "./deleted_sequences.ts";
import { endOfPage, MessageSizes } from "./message_sizes.ts";
import type { RemovedMessage, StoredRange, StreamContents, SubjectMessages } from "./stream_contents.ts";
import type { SubjectPatterns } from "./subject_patterns.ts";

export class ChannelContents implements StreamContents, SubjectMessages {
  readonly name: string;
  readonly #nameBytes: ByteRun;
  readonly #deleted: DeletedSequences;
  /** Deleted messages have size 0, and so do those that are not measured yet. */
  #sizes = new MessageSizes();
  /** No message is below `#start` or at or above `#end`. */
  #start: Sequence;
  #end: Sequence;
  bytes = 0;
  readonly knowsSequences = true;
  readonly nextExpiry = Infinity;
  /** Always empty, because the deleted sequences have their own records. */
  removals: Sequence[] | undefined = [];
  /** The sizes of the messages up to this sequence are yet to be read from the store; 0 when all are known. */
  unmeasuredUpTo: Sequence;

  /** The channel already holds the messages from `first` to `last`. */
  constructor(subject: string, deleted: DeletedSequences, first: Sequence, last: Sequence) {
    const bytes = new TextEncoder().encode(subject);
    this.name = subject;
    this.#nameBytes = { bytes, start: 0, end: bytes.length };
    this.#deleted = deleted;
    this.#end = last + 1;
    this.#start = Math.min(Math.max(first, 1), this.#end);
    this.unmeasuredUpTo = this.#start <= last ? last : 0;
  }

  get isComplete(): boolean {
    return this.unmeasuredUpTo === 0;
  }

  get fixedSubject(): string {
    return this.name;
  }

  get size(): number {
    return this.#end - this.#start - this.#deleted.countFrom(this.#start);
  }

  get count(): number {
    return this.size;
  }

  get first(): Sequence {
    while (this.#deleted.has(this.#start)) this.#advanceTo(this.#start + 1);
    return this.#start < this.#end ? this.#start : 0;
  }

  get last(): Sequence {
    return this.lastUpTo(this.#end - 1);
  }

  get nameLength(): number {
    return this.#nameBytes.end - this.#nameBytes.start;
  }

  get subjectCount(): number {
    return Math.min(this.size, 1);
  }

  has(sequence: Sequence): boolean {
    return sequence >= this.#start && sequence < this.#end && !this.#deleted.has(sequence);
  }

  retains(sequence: Sequence): boolean {
    return !this.#deleted.has(sequence);
  }

  countReadable({ first, count }: StoredRange): number {
    return Math.min(this.size, count - this.#deleted.countFrom(first));
  }

  /** STAN clients and the Go server expect no gaps, so the store keeps the records of deleted messages. */
  liveRecords(): Pick<StreamContents, "has"> {
    return { has: () => true };
  }

  needsRecord(): boolean {
    return true;
  }

  gaps(from: Sequence, to: Sequence, most: number): Sequence[] {
    return this.#deleted.between(from, to + 1).slice(0, most);
  }

  subjectAt(sequence: Sequence): SubjectMessages | undefined {
    return this.has(sequence) ? this : undefined;
  }

  sizeAt(sequence: Sequence): number {
    return this.has(sequence) ? this.#sizes.get(sequence) : 0;
  }

  subject(name: string | ByteRun): SubjectMessages | undefined {
    const text = typeof name === "string" ? name : decodeText(name.bytes, name.start, name.end);
    return text === this.name && this.size > 0 ? this : undefined;
  }

  subjects(pattern = ">"): Iterable<SubjectMessages> {
    return this.size > 0 && matches(pattern, this.name) ? [this] : [];
  }

  subjectsOf(patterns: readonly string[]): Iterable<SubjectMessages> {
    return patterns.length === 0 || patterns.some((pattern) => matches(pattern, this.name)) ? this.subjects() : [];
  }

  lastOf(pattern: string): Sequence {
    return matches(pattern, this.name) ? this.last : 0;
  }

  firstOf(pattern: string, from: Sequence): Sequence {
    return matches(pattern, this.name) ? this.firstFrom(from) : 0;
  }

  lastUpTo(sequence: Sequence): Sequence {
    let found = Math.min(sequence, this.#end - 1);
    while (found >= this.#start && this.#deleted.has(found)) found--;
    return found >= this.#start ? found : 0;
  }

  firstFrom(sequence: Sequence): Sequence {
    let found = Math.max(sequence, this.#start);
    while (this.#deleted.has(found)) found++;
    return found < this.#end ? found : 0;
  }

  visitSequences(from: Sequence, visitor: (sequence: Sequence) => boolean): void {
    for (let each = this.firstFrom(from); each > 0 && visitor(each);) each = this.firstFrom(each + 1);
  }

  visitMatching(
    patterns: SubjectPatterns,
    from: Sequence,
    to: Sequence,
    visitor: (sequence: Sequence) => boolean,
  ): void {
    if (patterns.matches(this.#nameBytes)) this.visitSequences(from, (sequence) => sequence <= to && visitor(sequence));
  }

  prepareCount(): Sequence {
    return 0;
  }

  countMatching(patterns: SubjectPatterns, from: Sequence): number {
    const start = Math.max(from, this.#start);
    return start < this.#end && patterns.matches(this.#nameBytes)
      ? this.#end - start - this.#deleted.countFrom(start)
      : 0;
  }

  add(sequence: Sequence, _name: string | ByteRun, size: number): SubjectMessages {
    this.#end = sequence + 1;
    this.bytes += size - this.#sizes.set(sequence, size);
    return this;
  }

  remove(sequence: Sequence): RemovedMessage | undefined {
    if (!this.has(sequence)) return undefined;
    const size = this.#sizes.get(sequence);
    if (sequence === this.first) this.#advanceTo(sequence + 1);
    else {
      this.bytes -= this.#sizes.set(sequence, 0);
      this.#deleted.add(sequence);
    }
    return { name: this.#nameBytes, size };
  }

  removeBefore(sequence: Sequence): void {
    if (sequence > this.#start) this.#advanceTo(Math.min(sequence, this.#end));
  }

  /** Removes the oldest messages, a page of sizes at a time, as long as more than `bytes` remain afterwards. */
  removePagesAbove(bytes: number): void {
    while (this.#start < this.#end && this.bytes - this.#sizes.sumOfPage(this.#start) > bytes) {
      this.removeBefore(endOfPage(this.#start));
    }
  }

  /** Removes all messages. The next one gets the sequence `next`, which must be beyond the end. */
  restartAt(next: Sequence): void {
    this.removeBefore(next);
    this.#sizes = new MessageSizes();
    this.#start = this.#end = next;
  }

  endOfRemovalStep(sequence: Sequence): Sequence {
    return sequence;
  }

  followStore(first: Sequence): void {
    this.removeBefore(first);
  }

  #advanceTo(start: Sequence): void {
    this.bytes -= this.#sizes.dropFront(this.#start, start);
    this.#start = start;
  }

  /** Sets the size of a message that was read from the store. */
  measure(sequence: Sequence, size: number): void {
    if (this.has(sequence)) this.bytes += size - this.#sizes.set(sequence, size);
  }

  /** Spreads `bytes` evenly over the messages up to `last`, which are too many to read. */
  estimate(last: Sequence, bytes: number): void {
    const end = Math.min(last + 1, this.#end);
    const deleted = this.#deleted.between(this.#start, end);
    const count = end - this.#start - deleted.length;
    if (count <= 0) return;
    const size = Math.floor(bytes / count);
    // The oldest messages take one byte more each, so that the sum is exact.
    let split = this.#start + bytes % count;
    for (const sequence of deleted) if (sequence < split) split++;
    this.bytes += bytes - this.#sizes.fill(this.#start, split, size + 1) - this.#sizes.fill(split, end, size);
    for (const sequence of deleted) this.#sizes.set(sequence, 0);
  }
}
