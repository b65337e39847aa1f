/**
 * Tells the gaps that compaction left in a channel from those of lost messages, which other nodes must not copy as
 * removed. A channel that was never compacted has no record, and all its gaps are losses. Otherwise the record lists the
 * losses. It is durable before the gap that it explains.
 */
import type { MetadataLog } from "../../ports/store.ts";
import type { Awaitable, Sequence } from "../../protocol/units.ts";
import type { StoredSizes } from "./stored_sizes.ts";

export const GAPS_KEY = "lost";

/** The first and the last sequence. */
type Range = readonly [Sequence, Sequence];

export class GapRecord {
  readonly #metadata: MetadataLog;
  #lost: readonly Range[] | undefined;

  /** `text`: the record under {@link GAPS_KEY}. */
  constructor(metadata: MetadataLog, text: string | undefined) {
    this.#metadata = metadata;
    this.#lost = text === undefined ? undefined : JSON.parse(text);
  }

  wasCompacted(sequence: Sequence): boolean {
    return this.#lost?.every(([from, to]) => sequence < from || sequence > to) ?? false;
  }

  /** Precedes the first gap of removed messages. Rejects with StoreFailed. */
  async begin(sizes: StoredSizes, last: Sequence): Promise<void> {
    if (this.#lost === undefined) {
      const lost: Range[] = [];
      let next = sizes.first || last + 1;
      sizes.visit(next, (sequence) => {
        if (sequence > next) lost.push([next, sequence - 1]);
        next = sequence + 1;
        return true;
      });
      this.#set(next > last ? lost : [...lost, [next, last]]);
    }
    await this.flush();
  }

  /** `first`: the channel's first message. */
  addLoss(from: Sequence, to: Sequence, first: Sequence): void {
    if (this.#lost === undefined || from > to || !this.wasCompacted(from) && !this.wasCompacted(to)) return;
    this.#set([...this.#lost.filter(([, end]) => end >= first), [from, to]]);
  }

  /** The sequences after `last` will be written again. */
  forgetAfter(last: Sequence): void {
    if (this.#lost?.some(([, to]) => to > last) !== true) return;
    this.#set(this.#lost.filter(([from]) => from <= last).map(([from, to]) => [from, Math.min(to, last)]));
  }

  flush(): Awaitable<void> {
    return this.#metadata.flush();
  }

  #set(lost: readonly Range[]): void {
    this.#metadata.set(GAPS_KEY, JSON.stringify(this.#lost = lost));
  }
}
