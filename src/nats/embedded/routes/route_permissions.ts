/** Route permissions: which interest a server announces, and which it accepts. */
import { matches } from "../../../protocol/subjects.ts";
import { covers, wireEntries } from "../subjects/mod.ts";
import type { ClusterOptions, SubjectRules } from "../embedded_nats_options.ts";

export class RoutePermissions {
  readonly #import: SubjectRules;
  readonly #export: SubjectRules;

  constructor(permissions: ClusterOptions["permissions"]) {
    this.#import = wireRules(permissions?.import);
    this.#export = wireRules(permissions?.export);
  }

  /** Whether local interest may be announced. The pattern is matched as if it were a published subject. */
  mayTell(subject: string): boolean {
    const { allow = [], deny = [] } = this.#import;
    return (allow.length === 0 || allow.some((rule) => matches(rule, subject))) &&
      !deny.some((rule) => matches(rule, subject));
  }

  /** Whether remote interest is accepted. An allowed pattern must cover it. */
  mayHonour(subject: string): boolean {
    const { allow = [], deny = [] } = this.#export;
    return (allow.length === 0 || allow.some((rule) => covers(rule, subject))) &&
      !deny.some((rule) => covers(rule, subject));
  }
}

function wireRules(rules: SubjectRules | undefined): SubjectRules {
  return { allow: wireEntries(rules?.allow), deny: wireEntries(rules?.deny) };
}
