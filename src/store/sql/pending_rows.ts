/**
 * A subscription's unacknowledged sequences as database rows. Each row lists a subset and is rewritten when that
 * changes, so the order of rows does not matter and empty rows are deleted.
 */
import type { Sequence } from "../../protocol/units.ts";

/** The most sequences per row, so that their text fits a BLOB. */
const ROW_SIZE = 1000;

/** A recovered row. A `sequence` above 0 is one pending message; otherwise the lists apply. */
export interface FoundRow {
  readonly row: number;
  readonly sequence: Sequence;
  readonly lastSent: Sequence;
  readonly pending: readonly Sequence[];
  readonly acks: readonly Sequence[];
}

/** Rows to write, and to delete. */
export interface PendingChanges {
  readonly put: readonly { readonly row: number; readonly sequences: readonly Sequence[] }[];
  readonly remove: readonly number[];
}

export class PendingRows {
  readonly #rows = new Map<number, Set<Sequence>>();
  readonly #rowOf = new Map<Sequence, number>();
  #changed = new Set<number>();
  /** The row that new sequences are added to. */
  #open: number | undefined;
  #highest = 0;

  /** Builds the state from the rows of an earlier run or another server. */
  static from(found: readonly FoundRow[]): PendingRows {
    const rows = new PendingRows();
    const sorted = [...found].sort((a, b) => a.row - b.row);
    rows.#highest = sorted.at(-1)?.row ?? 0;
    const isPlain = sorted.every(({ sequence, acks }) => sequence === 0 && acks.length === 0);
    if (isPlain) {
      for (const { row, pending } of sorted) {
        rows.#rows.set(row, new Set());
        for (const sequence of pending) rows.#put(sequence, row);
        if (pending.length === 0) rows.#changed.add(row);
      }
      return rows;
    }
    for (const { row } of sorted) rows.#changed.add(row);
    for (const sequence of pendingOf(sorted)) rows.add(sequence);
    return rows;
  }

  /** Ascending. */
  get sequences(): Sequence[] {
    return [...this.#rowOf.keys()].sort((a, b) => a - b);
  }

  add(sequence: Sequence): void {
    if (this.#rowOf.has(sequence)) return;
    if (this.#open === undefined || this.#rows.get(this.#open)!.size >= ROW_SIZE) {
      this.#open = ++this.#highest;
      this.#rows.set(this.#open, new Set());
    }
    this.#put(sequence, this.#open);
    this.#changed.add(this.#open);
  }

  #put(sequence: Sequence, row: number): void {
    if (this.#rowOf.has(sequence)) return;
    this.#rows.get(row)!.add(sequence);
    this.#rowOf.set(sequence, row);
  }

  /** Returns whether it was pending. */
  acknowledge(sequence: Sequence): boolean {
    const row = this.#rowOf.get(sequence);
    if (row === undefined) return false;
    this.#rowOf.delete(sequence);
    this.#rows.get(row)!.delete(sequence);
    this.#changed.add(row);
    return true;
  }

  /** Returns the changes since the last call. If writing them fails, pass them to {@link again}. */
  takeChanges(): PendingChanges {
    const put = [];
    const remove = [];
    for (const row of this.#changed) {
      const sequences = this.#rows.get(row);
      if (sequences !== undefined && sequences.size > 0) put.push({ row, sequences: [...sequences] });
      else {
        remove.push(row);
        if (row !== this.#open) this.#rows.delete(row);
      }
    }
    this.#changed = new Set();
    return { put, remove };
  }

  again({ put, remove }: PendingChanges): void {
    for (const { row } of put) this.#changed.add(row);
    for (const row of remove) this.#changed.add(row);
  }
}

/** An ack only cancels earlier deliveries, because the message may have been redelivered later. */
function pendingOf(sorted: readonly FoundRow[]): Set<Sequence> {
  const pending = new Set<Sequence>();
  for (const { sequence, pending: sent, acks } of sorted) {
    for (const each of acks) pending.delete(each);
    if (sequence > 0) pending.add(sequence);
    for (const each of sent) pending.add(each);
  }
  return pending;
}
