/** Range encoding of ascending sequences: the first and the last sequence of each consecutive run. */
import type { Sequence } from "../units.ts";

export function runsOf(sequences: readonly Sequence[]): Sequence[] {
  const runs: Sequence[] = [];
  for (const sequence of sequences) {
    if (runs.length > 0 && runs.at(-1) === sequence - 1) runs[runs.length - 1] = sequence;
    else runs.push(sequence, sequence);
  }
  return runs;
}

/** As {@link runsOf}, for distinct sequences in any order. */
export function runsOfSet(sequences: Iterable<Sequence>): Sequence[] {
  return runsOf([...sequences].sort((a, b) => a - b));
}

export function sequencesIn(runs: readonly Sequence[]): Sequence[] {
  const sequences: Sequence[] = [];
  for (let i = 0; i < runs.length; i += 2) {
    for (let sequence = runs[i]!; sequence <= runs[i + 1]!; sequence++) sequences.push(sequence);
  }
  return sequences;
}

/** Returns the distinct sequences in ascending order. */
export function ascending(sequences: readonly Sequence[]): Sequence[] {
  return [...new Set(sequences)].sort((a, b) => a - b);
}
