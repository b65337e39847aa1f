/** Subject mappings, which redirect published messages. They are given as text, and applied to a subject's bytes. */
import { type ByteText, byteTextOf, NO_BYTES } from "../bytes/byte_text.ts";
import {
  BadTransform,
  type Draw,
  isCallWithoutWildcards,
  numbered,
  SubjectTransform,
  unresolvedHashIn,
} from "./subject_transform.ts";
import { hasWildcard, matches } from "./subjects.ts";

const FULL_WEIGHT = 100;
/** The most results of `random` that {@link SubjectMappings.destinationsOf} lists for one destination. */
const LISTED_DRAWS = 1_024;

/** Messages to `subject` go to one of `destinations`, chosen by weight in per cent. */
export interface SubjectMapping {
  readonly subject: string;
  readonly destinations: readonly MappingDestination[];
}

export interface MappingDestination {
  readonly subject: string;
  readonly weight: number;
  /**
   * Restricts the destination to servers of this cluster, which then ignore all other destinations. Empty: all servers.
   */
  readonly cluster: string;
}

/** Returns why a mapping is invalid, or `undefined` if it is valid. */
export function refusalOfMapping({ subject, destinations }: SubjectMapping): string | undefined {
  const totals = new Map<string, number>();
  for (const { subject: to, weight, cluster } of destinations) {
    const unresolved = unresolvedHashIn(subject) ?? unresolvedHashIn(to);
    if (unresolved !== undefined) return `to ${JSON.stringify(to)} : ${unresolved}`;
    // Only the functions that are evaluated may contain spaces.
    const isCall = (token: string) =>
      hasWildcard(subject) ? /^\{\{.*\}\}$/s.test(token) : isCallWithoutWildcards(token);
    if (to.split(".").some((token) => !isCall(token) && /[ \t\r\n]/.test(token))) {
      return `to ${JSON.stringify(to)} : a subject cannot contain whitespace`;
    }
    try {
      new SubjectTransform(subject, to, "stream");
    } catch (cause) {
      if (!(cause instanceof BadTransform)) throw cause;
      return `to "${to}" : ${cause.message}`;
    }
    const total = (totals.get(cluster) ?? 0) + weight;
    if (total > FULL_WEIGHT) return `: the weights are ${total} together, more than ${FULL_WEIGHT}`;
    totals.set(cluster, total);
  }
  return undefined;
}

/** A destination, which is chosen if the random draw from 0 to 99 is less than `below`. */
interface Choice {
  readonly below: number;
  readonly transform: SubjectTransform<ByteText>;
}

interface Rule {
  readonly subject: ByteText;
  readonly choices: ReadonlyMap<string, readonly Choice[]>;
}

export class SubjectMappings {
  readonly #rules: readonly Rule[];
  readonly #random: Draw;

  /** The mappings must have no {@link refusalOfMapping}. */
  constructor(mappings: readonly SubjectMapping[], random: Draw) {
    this.#rules = mappings.map((mapping) => {
      const subject = byteTextOf(mapping.subject);
      const destinations = mapping.destinations.map((one) => ({ ...one, subject: byteTextOf(one.subject) }));
      const clusters = new Set(["", ...destinations.map(({ cluster }) => cluster)]);
      const choices = new Map([...clusters].map((cluster) => [cluster, choicesOf(subject, destinations, cluster)]));
      return { subject, choices };
    });
    this.#random = random;
  }

  /** Returns the mapped subject on a server of `cluster`, or an empty string if the weights drop the message. */
  apply(subject: ByteText, cluster: string): ByteText {
    const choices = this.#choicesFor(subject, cluster);
    if (choices === undefined) return subject;
    const draw = choices[0]?.below === FULL_WEIGHT ? 0 : this.#random(FULL_WEIGHT);
    return choices.find(({ below }) => draw < below)?.transform.apply(subject, this.#random) ?? NO_BYTES;
  }

  /** Returns every subject that {@link apply} may choose. */
  destinationsOf(subject: ByteText, cluster: string): ByteText[] {
    return this.#choicesFor(subject, cluster)?.flatMap(({ transform }) => resultsOf(transform, subject)) ?? [subject];
  }

  #choicesFor(subject: ByteText, cluster: string): readonly Choice[] | undefined {
    const rule = this.#rules.find((one) => one.subject === subject) ??
      this.#rules.find((one) => matches(one.subject, subject));
    return rule?.choices.get(cluster) ?? rule?.choices.get("");
  }
}

/** Counts through the combinations of the random numbers, each of which is one digit of `index`. */
function resultsOf(transform: SubjectTransform<ByteText>, subject: ByteText): ByteText[] {
  const results: ByteText[] = [];
  for (let index = 0; index < LISTED_DRAWS; index++) {
    let rest = index;
    const result = transform.apply(subject, (bound) => {
      const digit = rest % bound;
      rest = Math.floor(rest / bound);
      return digit;
    });
    if (rest > 0) break;
    results.push(result);
  }
  return results;
}

/**
 * The remaining weight keeps the original subject. If that subject is itself a destination, the remainder is dropped on
 * purpose.
 */
function choicesOf(
  subject: ByteText,
  all: readonly (MappingDestination & { subject: ByteText })[],
  cluster: string,
): Choice[] {
  let below = 0;
  const choices = all.filter((one) => one.cluster === cluster).map(({ subject: to, weight }) => {
    below += weight;
    return { below, transform: new SubjectTransform(subject, to, "stream") };
  });
  if (below < FULL_WEIGHT && !all.some((one) => one.subject === subject)) {
    choices.push({ below: FULL_WEIGHT, transform: new SubjectTransform(subject, numbered(subject)) });
  }
  return choices;
}
