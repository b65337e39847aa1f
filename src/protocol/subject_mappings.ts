/** Where messages go instead of the subject that they are published to. Texts hold one character a byte. */
import { BadTransform, numbered, SubjectTransform } from "./subject_transform.ts";
import { hasWildcard, matches } from "./subjects.ts";

const FULL_WEIGHT = 100;

/** Messages to `subject` go to one of `destinations`, chosen by weight in per cent. */
export interface SubjectMapping {
  readonly subject: string;
  readonly destinations: readonly MappingDestination[];
}

export interface MappingDestination {
  readonly subject: string;
  readonly weight: number;
  /** Only servers of this cluster choose among its destinations, and among no others; empty: all servers. */
  readonly cluster: string;
}

/** What is wrong with a mapping; `undefined` when nothing is. */
export function mappingFault({ subject, destinations }: SubjectMapping): string | undefined {
  const totals = new Map<string, number>();
  for (const { subject: to, weight, cluster } of destinations) {
    // Only functions may contain spaces, and only a source with wildcards has its functions evaluated.
    const literal = hasWildcard(subject) ? to.replace(/(?<=^|\.)\{\{[^.]*\}\}(?=\.|$)/g, "") : to;
    if (/[ \t\r\n]/.test(literal)) return `to ${JSON.stringify(to)} : a subject cannot contain whitespace`;
    try {
      new SubjectTransform(subject, to);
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

/** A destination, and up to which draw from 0 to 99 it is chosen. */
interface Choice {
  readonly below: number;
  readonly transform: SubjectTransform;
}

interface Rule {
  readonly subject: string;
  readonly choices: ReadonlyMap<string, readonly Choice[]>;
}

export class SubjectMappings {
  readonly #rules: readonly Rule[];
  /** A whole number from 0 up to, not including, `bound`. */
  readonly #chance: (bound: number) => number;

  /** The mappings must have no {@link mappingFault}. */
  constructor(mappings: readonly SubjectMapping[], chance: (bound: number) => number) {
    this.#rules = mappings.map(({ subject, destinations }) => {
      const clusters = new Set(["", ...destinations.map(({ cluster }) => cluster)]);
      const choices = new Map([...clusters].map((cluster) => [cluster, choicesOf(subject, destinations, cluster)]));
      return { subject, choices };
    });
    this.#chance = chance;
  }

  /** Where a message goes on a server of that cluster; empty: nowhere, since the weights leave some of them out. */
  apply(subject: string, cluster: string): string {
    const rule = this.#rules.find((one) => one.subject === subject) ??
      this.#rules.find((one) => matches(one.subject, subject));
    if (rule === undefined) return subject;
    const choices = rule.choices.get(cluster) ?? rule.choices.get("")!;
    const draw = choices[0]?.below === FULL_WEIGHT ? 0 : this.#chance(FULL_WEIGHT);
    return choices.find(({ below }) => draw < below)?.transform.apply(subject) ?? "";
  }
}

/** What the weights leave over stays as it is, unless the subject is a destination itself: then it is lost on purpose. */
function choicesOf(subject: string, all: readonly MappingDestination[], cluster: string): Choice[] {
  let below = 0;
  const choices = all.filter((one) => one.cluster === cluster).map(({ subject: to, weight }) => {
    below += weight;
    return { below, transform: new SubjectTransform(subject, to) };
  });
  if (below < FULL_WEIGHT && !all.some((one) => one.subject === subject)) {
    choices.push({ below: FULL_WEIGHT, transform: new SubjectTransform(subject, numbered(subject)) });
  }
  return choices;
}
