/** Searches by subject that can be slow in a large stream, and therefore run in steps. */
import type { Clock } from "../../../ports/clock.ts";
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../../protocol/units.ts";
import { type StreamChannel, type SubjectMessages, SubjectPatterns } from "../../../streaming/mod.ts";
import { Pauses } from "../../../ports/time_slices.ts";

/** Reading the names of this many subjects takes a few milliseconds. */
const NAMES_AT_ONCE = 20_000;

interface Dependencies {
  readonly clock: Clock;
}

/** Does the slow part of counting the matching messages from `from` on, so that the count itself is quick. */
export async function prepareCount(
  { clock }: Dependencies,
  { stream }: StreamChannel,
  patterns: SubjectPatterns,
  from: Sequence,
): Promise<void> {
  const pauses = new Pauses(clock);
  for (let at = from; (at = stream.contents.prepareCount(patterns, at)) > 0;) await pauses.pause();
}

/**
 * Returns the subjects that match, to be read before the next turn. A search in steps returns only those with a message up
 * to `until`, and `undefined` if they are more than `most`.
 */
export async function matchingSubjects(
  { clock }: Dependencies,
  { stream: { contents, index } }: StreamChannel,
  filters: readonly string[],
  { until, most }: { readonly until: Sequence; readonly most: number },
): Promise<Iterable<SubjectMessages> | undefined> {
  if (index === undefined) return contents.subjectsOf(filters);
  const patterns = new SubjectPatterns(filters);
  if (!patterns.readsAllNames || index.subjectCount <= NAMES_AT_ONCE) return index.subjectsOf(patterns);
  // The scan follows the messages to the end, so it also finds the subjects that are overwritten or added meanwhile.
  const names = new Map<string, Uint8Array>();
  const pauses = new Pauses(clock);
  for (let next = 0;; await pauses.pause()) {
    let left = NAMES_AT_ONCE;
    index.visit(next, (sequence, subject) => {
      if (sequence > until) return false;
      const { bytes, start, end } = subject.bytes;
      if (patterns.matches({ bytes, start, end })) names.set(latin1(bytes, start, end), bytes.slice(start, end));
      next = sequence + 1;
      return names.size <= most && --left > 0;
    });
    if (names.size > most) return undefined;
    if (left > 0) break;
  }
  return names.values().flatMap((bytes) => [index.subject({ bytes, start: 0, end: bytes.length }) ?? []].flat());
}
