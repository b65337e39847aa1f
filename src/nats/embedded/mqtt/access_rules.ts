/** Turns the rules of a Mosquitto access file into the permissions of one client. */
import { natsPatternsOf, parseFilter } from "../../../protocol/mqtt/mod.ts";
import type { AccessFile, SubjectAccess, TopicRule } from "../../../protocol/subjects/topic_rules.ts";

const PLACEHOLDER = /%[uc]/g;

export class AccessRules {
  readonly #users: ReadonlyMap<string, readonly TopicRule[]>;
  readonly #patterns: readonly TopicRule[];

  constructor({ users, patterns }: AccessFile) {
    this.#users = new Map(users);
    this.#patterns = patterns;
  }

  /** In Mosquitto's order: a user's own rules precede the patterns, and within each the denials come first. */
  of(user: string, clientId: string): SubjectAccess[] {
    const hasWildcard = /[+#]/.test(user + clientId);
    const patterns = hasWildcard ? [] : this.#patterns.flatMap((rule) => filledIn(rule, user, clientId));
    return [this.#users.get(user) ?? [], patterns].flatMap(denialsFirst).flatMap(forSubjects);
  }
}

/** A pattern grants nothing if a name would add a level to it, or would lead it into the `$` topics. */
function filledIn({ access, filter }: TopicRule, user: string, clientId: string): TopicRule[] {
  const valueOf = (placeholder: string) => placeholder === "%u" ? user : clientId;
  const values = filter.match(PLACEHOLDER)?.map(valueOf) ?? [];
  const filled = filter.replace(PLACEHOLDER, valueOf);
  const widens = values.some((value) => value.includes("/")) || (filled.startsWith("$") && !filter.startsWith("$"));
  return values.includes("") || (widens && access !== "deny") ? [] : [{ access, filter: filled }];
}

function denialsFirst(rules: readonly TopicRule[]): TopicRule[] {
  return rules.toSorted((a, b) => Number(b.access === "deny") - Number(a.access === "deny"));
}

function forSubjects({ access, filter }: TopicRule): SubjectAccess[] {
  // The prefix makes `$share` an ordinary level.
  const pattern = parseFilter(`a/${filter}`)?.pattern.slice(2);
  return pattern === undefined ? [] : natsPatternsOf(pattern).map((each) => ({ access, pattern: each }));
}
