/**
 * The changes that one batch makes to the messages of a filter that many consumers share. Telling each consumer of each
 * change would cost the product of the two counts, so most consumers learn of all changes at the end of the batch.
 *
 * Invariant: a consumer learns of each change once, either at once or from the lists, unless it is `skipped`.
 */
import type { Sequence } from "../../protocol/units.ts";

/** The first changes are reported at once, because a batch of one publish makes no more. */
const REPORTED_FIRST = 2;
/** More reports to the consumers that take no batches would stall the server. Counting again costs more CPU time. */
const REPORTS_MAX = 500_000;

export class FilterBatch<Member> {
  /** The changes for {@link batched}. The additions are ascending. */
  readonly added: Sequence[] = [];
  readonly removed: Sequence[] = [];
  batched: readonly Member[] = [];
  /** Consumers that have missed changes, and must count their messages again. */
  skipped: readonly Member[] = [];
  #immediate: readonly Member[];
  readonly #takesBatches: (member: Member) => boolean;
  #changes = 0;

  constructor(members: readonly Member[], takesBatches: (member: Member) => boolean) {
    this.#immediate = members;
    this.#takesBatches = takesBatches;
  }

  /** Returns the consumers that must learn of the change now. */
  record(kind: "added" | "removed", sequence: Sequence): readonly Member[] {
    if (++this.#changes <= REPORTED_FIRST) return this.#immediate;
    if (this.#changes === REPORTED_FIRST + 1) {
      const [batched, immediate]: [Member[], Member[]] = [[], []];
      for (const member of this.#immediate) (this.#takesBatches(member) ? batched : immediate).push(member);
      [this.batched, this.#immediate] = [batched, immediate];
    }
    this[kind].push(sequence);
    if (this.#changes * this.#immediate.length > REPORTS_MAX) [this.skipped, this.#immediate] = [this.#immediate, []];
    return this.#immediate;
  }
}
