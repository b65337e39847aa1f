/**
 * The exact shape of each API subject. Permissions name subjects such as `$JS.API.STREAM.DELETE.*`, so a subject with more or
 * fewer tokens must never reach the same handler.
 */

/** How many tokens may follow the operation's own. */
type NameCount = readonly [min: number, max: number];

/** Operations that do not follow the rule in {@link nameCountOf}. */
const EXCEPTIONS: ReadonlyMap<string, NameCount> = new Map([
  ["STREAM.NAMES", [0, 0]],
  ["STREAM.LIST", [0, 0]],
  ["CONSUMER.NAMES", [1, 1]],
  ["CONSUMER.LIST", [1, 1]],
  // <stream>[.<consumer>[.<filter subject>]]
  ["CONSUMER.CREATE", [1, Infinity]],
  // <stream>[.<subject>]
  ["DIRECT.GET", [1, Infinity]],
]);

/** The longest operation, e.g. `CONSUMER.MSG.NEXT`, in tokens. */
const OPERATION_TOKENS_MAX = 3;

export interface Route<T> {
  readonly operation: T;
  readonly names: readonly string[];
  /** `false`: the subject begins like the operation's, but has too few or too many tokens. */
  readonly isWellFormed: boolean;
}

/** Returns the prefixes under which the API is served. `domain` is empty if the server has none. */
export function apiPrefixes(domain: string): readonly string[] {
  return domain === "" ? ["$JS.API."] : ["$JS.API.", `$JS.${domain}.API.`];
}

/** Finds the operation for the part of a subject that follows the API prefix. The longest key wins. */
export function routeOf<T>(operations: ReadonlyMap<string, T>, subject: string): Route<T> | undefined {
  for (let tokens = OPERATION_TOKENS_MAX; tokens > 0; tokens--) {
    const end = endOfTokens(subject, tokens);
    const key = subject.slice(0, end);
    const operation = operations.get(key);
    if (operation === undefined) continue;
    const names = end === subject.length ? [] : subject.slice(end + 1).split(".");
    const [min, max] = nameCountOf(key);
    return { operation, names, isWellFormed: names.length >= min && names.length <= max && !names.includes("") };
  }
  return undefined;
}

/** Returns the offset after the first `count` tokens, or the subject's length if it has no more. */
function endOfTokens(subject: string, count: number): number {
  let end = -1;
  for (let i = 0; i < count; i++) {
    end = subject.indexOf(".", end + 1);
    if (end < 0) return subject.length;
  }
  return end;
}

/** A stream operation names a stream, a consumer operation a stream and a consumer, and any other operation nothing. */
function nameCountOf(key: string): NameCount {
  const count = key.startsWith("CONSUMER.") ? 2 : key.startsWith("STREAM.") ? 1 : 0;
  return EXCEPTIONS.get(key) ?? [count, count];
}
