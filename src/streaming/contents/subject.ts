/** One subject of a stream and its live messages. */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { SubjectIndex } from "./subject_index.ts";

/** A view of the index, valid while the subject has messages. */
export class Subject {
  readonly #index: SubjectIndex;

  constructor(index: SubjectIndex, readonly id: number) {
    this.#index = index;
  }

  get name(): string {
    const { bytes, start, end } = this.bytes;
    return decodeText(bytes, start, end);
  }

  get nameLength(): number {
    const { start, end } = this.bytes;
    return end - start;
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

  /** Returns the last message at or before `sequence`, or 0. */
  lastUpTo(sequence: Sequence): Sequence {
    if (sequence >= this.last) return this.last;
    return this.#index.lastBefore(this.id, sequence + 1);
  }

  /** Returns the first message at or after `sequence`, or 0. */
  firstFrom(sequence: Sequence): Sequence {
    if (sequence <= this.first) return this.first;
    return sequence > this.last ? 0 : this.#index.nextTo(this.#index.lastBefore(this.id, sequence));
  }

  /** The live messages in ascending order. */
  get sequences(): Sequence[] {
    const sequences: Sequence[] = [];
    for (let each = this.first; each > 0; each = this.#index.nextTo(each)) sequences.push(each);
    return sequences;
  }
}
