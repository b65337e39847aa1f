/** Finds the last message of a range through an API that only looks forward. */
import type { Sequence } from "../../../protocol/units.ts";

/**
 * Returns the last sequence from `first` to `last` that exists: 0 if there is none, `undefined` if a lookup fails. `next`
 * returns the first one from its argument on, Infinity if there is none, and `undefined` for a failure. The number of
 * lookups is logarithmic in the result's distance from `last`.
 */
export async function lastSequenceIn(
  first: Sequence,
  last: Sequence,
  next: (from: Sequence) => Promise<Sequence | undefined>,
): Promise<Sequence | undefined> {
  let found: Sequence | undefined;
  for (let step = 1; last >= (found === undefined ? first : found + 1); step *= 2) {
    const from = found === undefined ? Math.max(first, last - step + 1) : Math.ceil((found + last) / 2);
    const sequence = await next(from);
    // An answer before `from` would never end the search.
    if (sequence === undefined || sequence < from) return undefined;
    if (sequence <= last) found = sequence;
    else last = from - 1;
  }
  return found ?? 0;
}
