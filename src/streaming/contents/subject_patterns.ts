/** A set of patterns, compiled for lookups in a subject index. */
import { PatternTrie } from "../../protocol/subjects/pattern_trie.ts";
import { anyByteFilter, type ByteFilter } from "../../protocol/subjects/subject_filter.ts";
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import { TokenQuery } from "./token_hashes.ts";

/** Up to this many patterns are tried one by one. More are looked up in a trie. */
const FEW = 32;
const encoder = new TextEncoder();

export class SubjectPatterns {
  /** Without patterns, all subjects match. */
  readonly patterns: readonly string[];
  readonly matchesAll: boolean;
  readonly isLiteral: boolean;
  #matches: ByteFilter | undefined;
  #queries: readonly TokenQuery[] | undefined;

  constructor(patterns: readonly string[]) {
    this.patterns = patterns;
    this.matchesAll = patterns.length === 0 || patterns.includes(">");
    this.isLiteral = !this.matchesAll && !patterns.some(hasWildcard);
  }

  /** Compiled on first use, which may never come on a follower. */
  get matches(): ByteFilter {
    return this.#matches ??= this.patterns.length <= FEW ? anyByteFilter(this.patterns) : trieFilter(this.patterns);
  }

  /** `undefined` if there are too many patterns to compare their token hashes. */
  get queries(): readonly TokenQuery[] | undefined {
    if (this.matchesAll || this.patterns.length > FEW) return undefined;
    return this.#queries ??= this.patterns.map((pattern) => new TokenQuery(pattern));
  }

  /** Whether finding the matching subjects reads the name of every subject. */
  get readsAllNames(): boolean {
    return this.patterns.length > FEW && !this.matchesAll && !this.isLiteral;
  }

  /** The start of each pattern that is literal up to a final `>`. */
  get prefixes(): Uint8Array[] {
    return this.patterns.filter((pattern) => pattern.endsWith(".>") && !hasWildcard(pattern.slice(0, -2)))
      .map((pattern) => encoder.encode(pattern.slice(0, -1)));
  }
}

function trieFilter(patterns: readonly string[]): ByteFilter {
  const trie = new PatternTrie(patterns);
  return (subject) => trie.matches(subject);
}
