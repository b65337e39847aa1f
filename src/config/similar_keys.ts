/** Finds the key that a misspelled one was meant to be. */
import { OPTION_ROWS } from "./rows/mod.ts";

/** Returns a key without its case and separators. */
export function plainKey(key: string): string {
  return key.toLowerCase().replaceAll(/[-_. ]/g, "");
}

/** Returns the closest of `keys`: one edit away at most, or two for long keys. Case and separators do not count. */
export function similarKey(key: string, keys: readonly string[]): string | undefined {
  const typed = plainKey(key);
  const near = keys.map((name) => ({ name, edits: editDistance(typed, plainKey(name)) }))
    .filter(({ name, edits }) => edits <= (name.length >= 8 ? 2 : 1));
  return near.sort((a, b) => a.edits - b.edits)[0]?.name;
}

/** Returns the keys of the groups that `isIncluded` selects. */
export function keysOf(isIncluded: (group: string) => boolean): string[] {
  return OPTION_ROWS.flatMap(({ group, keys = [] }) => group !== undefined && isIncluded(group) ? keys : []);
}

/** Returns the question that ends the message about an unknown key; empty if no other key is similar. */
export function suggestionFor(key: string, keys: readonly string[]): string {
  const meant = similarKey(key, keys);
  return meant === undefined || meant === key.toLowerCase() ? "" : `; did you mean "${meant}"?`;
}

/** Counts insertions, deletions, substitutions and swaps of neighbours (optimal string alignment). */
function editDistance(a: string, b: string): number {
  if (Math.abs(a.length - b.length) > 2) return Infinity;
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const [above, row] = [rows[i - 1]!, [i]];
    for (let j = 1; j <= b.length; j++) {
      row[j] = Math.min(above[j]! + 1, row[j - 1]! + 1, above[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1));
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (isSwap) row[j] = Math.min(row[j]!, rows[i - 2]![j - 2]! + 1);
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}
