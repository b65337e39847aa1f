/** Collects the changes of a subject index for the consumers that share a filter. */
import type { Sequence } from "../../protocol/units.ts";

/** More reports to the consumers that take no batches would stall the server. Counting again costs more CPU time. */
const REPORTS_MAX = 500_000;

/**
 * The changes that one batch makes to the messages of a filter that many consumers share. Telling each consumer of each
 * change would cost the product of the two counts, so most consumers learn of all changes at the end of the batch.
 *
 * Invariant: a consumer learns of each change once, either at once or from the lists, unless it is `skipped`.
 */
export class FilterBatch<Member> {
  /** The changes for {@link batched}. The additions are ascending. */
  readonly added: Sequence[] = [];
  readonly removed: Sequence[] = [];
  /** Those of the removals that a limit has made. */
  readonly evicted: Sequence[] = [];
  readonly batched: Member[] = [];
  /** Consumers that have missed changes, and must count their messages again. */
  skipped: readonly Member[] = [];
  #immediate: Member[] = [];

  constructor(members: readonly Member[], takesBatches: (member: Member) => boolean) {
    for (const member of members) (takesBatches(member) ? this.batched : this.#immediate).push(member);
  }

  /** Returns the consumers that must learn of the change now. */
  record(kind: "added" | "removed", sequence: Sequence): readonly Member[] {
    this[kind].push(sequence);
    const reports = (this.added.length + this.removed.length) * this.#immediate.length;
    if (reports > REPORTS_MAX) [this.skipped, this.#immediate] = [this.#immediate, []];
    return this.#immediate;
  }
}

export function countAbove(ascending: readonly Sequence[], sequence: Sequence): number {
  let low = 0;
  for (let high = ascending.length; low < high;) {
    const middle = (low + high) >> 1;
    if (ascending[middle]! > sequence) high = middle;
    else low = middle + 1;
  }
  return ascending.length - low;
}
