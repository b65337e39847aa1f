/**
 * The one rule by which memory is divided. It is the dynamic threshold of a switch's shared buffer: a holder may grow while it
 * holds less than a fixed multiple of the memory that is still free. A holder is charged a minimum from its creation on, and
 * is never refused within it.
 *
 * Example, with 100 MB and a multiple of 9. A bucket grows to 90 MB, and is refused because only 10 MB are free. A queue of
 * 1 MB beside it can still grow, to about 8 MB. Two buckets that grow together stop at 47 MB each.
 *
 * Many holders of equal size would leave almost nothing free: 50 of them leave 0.2 %, which is less than the error of the
 * estimates. Within the last 1/64 of the memory, a holder therefore takes no more than it leaves.
 */

const LAST_SHARE = 1 / 64;

export interface Terms {
  /** In bytes. */
  readonly minimum: number;
  /** Alone, the holder can take `timesFree / (timesFree + 1)` of the memory. */
  readonly timesFree: number;
}

/** Returns the bytes that a holder counts for. */
export function chargeOf({ minimum }: Pick<Terms, "minimum">, held: number): number {
  return Math.max(minimum, held);
}

/** Returns the most that a holder may have. `free` is what the charges of all holders leave of `total`, and may be negative. */
export function thresholdOf(terms: Terms, held: number, free: number, total: number): number {
  if (total === Infinity) return Infinity;
  const { minimum, timesFree } = terms;
  const available = chargeOf(terms, held) + free;
  const withinLast = Math.max(available / 2, available - LAST_SHARE * total);
  return Math.max(minimum, Math.min(available * timesFree / (timesFree + 1), withinLast));
}
