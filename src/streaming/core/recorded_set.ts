/**
 * A set of sequences that a standalone server stores in metadata records. Each record covers a fixed span of sequences,
 * so its size is bounded and a change rewrites only its own span.
 *
 *     <prefix><span>  ->  <first> <last> ...     the ranges of the span's sequences
 */
import { assert } from "../../protocol/assert.ts";
import { sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Sequence } from "../../protocol/units.ts";

const SPAN = 256;
/** A set may list this many messages that have left the stream, besides as many as the stream has. */
const STALE_MAX = 1_024;

export class RecordedSet implements Iterable<Sequence> {
  readonly #sequences = new Set<Sequence>();
  readonly #changedSpans = new Set<number>();

  get size(): number {
    return this.#sequences.size;
  }

  has(sequence: Sequence): boolean {
    return this.#sequences.has(sequence);
  }

  keys(): IterableIterator<Sequence> {
    return this.#sequences.keys();
  }

  [Symbol.iterator](): Iterator<Sequence> {
    return this.keys();
  }

  add(sequence: Sequence): void {
    assert(Number.isSafeInteger(sequence) && sequence >= 0, "a recorded set holds sequences");
    this.#sequences.add(sequence);
    this.#changedSpans.add(Math.floor(sequence / SPAN));
  }

  delete(sequence: Sequence): boolean {
    if (!this.#sequences.delete(sequence)) return false;
    this.#changedSpans.add(Math.floor(sequence / SPAN));
    return true;
  }

  clear(): void {
    this.markAllChanged();
    this.#sequences.clear();
  }

  /** Drops the messages that have left the stream, once they are many. */
  prune(contents: { readonly size: number; has(sequence: Sequence): boolean }): void {
    if (this.size <= 2 * contents.size + STALE_MAX) return;
    for (const sequence of this.#sequences) if (!contents.has(sequence)) this.delete(sequence);
  }

  markAllChanged(): void {
    for (const sequence of this.#sequences) this.#changedSpans.add(Math.floor(sequence / SPAN));
  }

  /** Forgets the changes since the last {@link takeRecords}, where no store needs them. */
  discardChanges(): void {
    if (this.#changedSpans.size > 0) this.#changedSpans.clear();
  }

  /** Returns the records that have changed since the last call. A record without a text is deleted. */
  takeRecords(prefix: string): [key: string, text: string | undefined][] {
    const spans = [...this.#changedSpans];
    this.discardChanges();
    return spans.map((span) => [prefix + span, this.#textOf(span)]);
  }

  /** Adds the sequences of a stored record. Those after `last` were lost with their messages, and will be used again. */
  restore(span: number, text: string, last: Sequence): void {
    const runs = text.split(" ").map(Number);
    const isInSpan = (sequence: Sequence) => Math.floor(sequence / SPAN) === span;
    assert(runs.length % 2 === 0 && runs.every(isInSpan), `the record of span ${span} lists ranges of that span`);
    for (const sequence of sequencesIn(runs)) {
      if (sequence <= last) this.#sequences.add(sequence);
      else this.#changedSpans.add(span);
    }
  }

  #textOf(span: number): string | undefined {
    const runs: Sequence[] = [];
    for (let sequence = span * SPAN; sequence < (span + 1) * SPAN && this.size > 0; sequence++) {
      if (!this.#sequences.has(sequence)) continue;
      if (runs.at(-1) === sequence - 1) runs[runs.length - 1] = sequence;
      else runs.push(sequence, sequence);
    }
    return runs.length === 0 ? undefined : runs.join(" ");
  }
}
