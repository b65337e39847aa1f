/** One subject of a stream, and the messages that are left of it. */
import type { ByteRun } from "../../protocol/bytes.ts";
import { decodeText } from "../../protocol/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { SubjectIndex } from "./subject_index.ts";

/** A look at the index, for as long as there are messages of the subject. */
export class Subject {
  readonly #index: SubjectIndex;

  /** `id`: the subject's number. */
  constructor(index: SubjectIndex, readonly id: number) {
    this.#index = index;
  }

  get name(): string {
    const { bytes, start, end } = this.bytes;
    return decodeText(bytes, start, end);
  }

  get bytes(): ByteRun {
    return this.#index.table.name(this.id);
  }

  get count(): number {
    return this.#index.table.count(this.id);
  }

  get first(): Sequence {
    return this.#index.table.first(this.id);
  }

  get last(): Sequence {
    return this.#index.table.last(this.id);
  }

  /** The last message up to this one; 0: there is none. */
  lastUpTo(sequence: Sequence): Sequence {
    if (sequence >= this.last) return this.last;
    return this.#index.lastBefore(this.id, sequence + 1);
  }

  /** The first message from this one on; 0: there is none. */
  firstFrom(sequence: Sequence): Sequence {
    if (sequence <= this.first) return this.first;
    return sequence > this.last ? 0 : this.#index.nextTo(this.#index.lastBefore(this.id, sequence));
  }

  /** All that are left, from the first to the last. */
  get sequences(): Sequence[] {
    const sequences: Sequence[] = [];
    for (let each = this.first; each > 0; each = this.#index.nextTo(each)) sequences.push(each);
    return sequences;
  }
}
