/** Finds and counts the messages of an index by subject patterns, through its rows or its subjects, whichever is cheaper. */
import type { Sequence } from "../../protocol/units.ts";
import type { RowFilter } from "./row_page.ts";
import type { Subject } from "./subject.ts";
import type { SubjectIndex } from "./subject_index.ts";
import type { SubjectPatterns } from "./subject_patterns.ts";

/** A search scans this many rows before it considers looking up the matching subjects instead. */
const FIRST_SCAN = 1_024;
/** Following a subject's chain costs about as much per message as scanning this many rows. */
export const CHAIN_COST = 16;
/** Matching this many rows takes a few milliseconds, or a quarter of them if all names must be read. */
const COUNTED_AT_ONCE = 131_072;

/**
 * Visits the matching messages in `[from, to]` in order, until `visitor` returns `false`. It scans the rows, and turns to
 * the subjects' chains once those are cheaper than the scan has been, so it costs about as much as the better of the two.
 */
export function visitMatching(
  index: SubjectIndex,
  patterns: SubjectPatterns,
  from: Sequence,
  to: Sequence,
  visitor: (sequence: Sequence) => boolean,
): void {
  const { table } = index;
  let scanned = 0;
  let nextTry = patterns.readsAllNames || patterns.matchesAll ? Infinity : FIRST_SCAN;
  index.rows.visit(from, (sequence, id) => {
    if (sequence > to) return false;
    if (++scanned > nextTry) {
      const few = fewMatching(index, patterns, nextTry / CHAIN_COST);
      few?.filter((each) => each >= sequence && each <= to).sort().every((each) => visitor(each));
      if (few !== undefined) return false;
      nextTry *= 4;
    }
    return !(patterns.matchesAll || table.matches(patterns, id)) || visitor(sequence);
  });
}

/** Counts the matching messages from `from` on. A repeated call only reads the rows near those that have changed. */
export function countMatching(index: SubjectIndex, patterns: SubjectPatterns, from: Sequence): number {
  const { table } = index;
  if (from > index.last) return 0;
  if (table.allMatch(patterns)) return from <= index.first ? index.size : index.rows.count(from);
  if (from <= index.first && (patterns.isLiteral || table.size < index.size / CHAIN_COST)) {
    let count = 0;
    for (const subject of index.subjectsOf(patterns)) count += subject.count;
    return count;
  }
  const few = fewMatching(index, patterns, FIRST_SCAN);
  if (few !== undefined) return few.filter((sequence) => sequence >= from).length;
  return index.rows.count(from, rowFilter(index, patterns));
}

/** Counts the matching subjects that have a message after `after`. */
export function countSubjects(index: SubjectIndex, patterns: SubjectPatterns, after: Sequence = 0): number {
  const { table } = index;
  if (patterns.isLiteral) return [...index.subjectsOf(patterns)].filter(({ last }) => last > after).length;
  let count = 0;
  if (!table.allMatch(patterns)) {
    for (let id = 0; (id = table.nextMatch(patterns, id)) > 0;) if (table.last(id) > after) count++;
    return count;
  }
  if (after < index.first) return table.size;
  for (let id = 1; id <= table.highest; id++) if (table.count(id) > 0 && table.last(id) > after) count++;
  return count;
}

/** Returns the earliest message that is the last of a matching subject, or 0. */
export function oldestLastValue(index: SubjectIndex, patterns: SubjectPatterns): Sequence {
  if (!patterns.isLiteral) return index.table.oldestLastValue(patterns);
  return [...index.subjectsOf(patterns)].reduce((first, { last }) => Math.min(first || last, last), 0);
}

/** Does one step of a slow {@link countMatching} in advance. Returns where to continue, or 0 if nothing is left. */
export function prepareCount(index: SubjectIndex, patterns: SubjectPatterns, from: Sequence): Sequence {
  if (index.size <= COUNTED_AT_ONCE || index.table.allMatch(patterns)) return 0;
  if (fewMatching(index, patterns, FIRST_SCAN) !== undefined) return 0;
  return index.rows.cacheCounts(from, rowFilter(index, patterns), COUNTED_AT_ONCE / (patterns.readsAllNames ? 4 : 1));
}

function rowFilter(index: SubjectIndex, patterns: SubjectPatterns): RowFilter {
  return { key: patterns.patterns.join(" "), accepts: index.table.matcher(patterns) };
}

/** Returns the matching messages in any order, or `undefined` if there are more than `most` or that is slow. */
function fewMatching(index: SubjectIndex, patterns: SubjectPatterns, most: number): Float64Array | undefined {
  if (patterns.readsAllNames && index.table.size > FIRST_SCAN) return undefined;
  const subjects: Subject[] = [];
  let count = 0;
  for (const subject of index.subjectsOf(patterns)) {
    if ((count += subject.count) > most) return undefined;
    subjects.push(subject);
  }
  return Float64Array.from(subjects.flatMap(({ sequences }) => sequences));
}

/** Returns the last message whose subject matches, or 0. */
export function findLastMatch(index: SubjectIndex, patterns: SubjectPatterns): Sequence {
  let last = index.rows.findLast(FIRST_SCAN, (id) => index.table.matches(patterns, id));
  if (last === 0) { for (const subject of index.subjectsOf(patterns)) last = Math.max(last, subject.last); }
  return last;
}
