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

/** Finds the operation for the tokens that follow the API prefix. */
export function routeOf<T>(operations: ReadonlyMap<string, T>, tokens: readonly string[]): Route<T> | undefined {
  for (let length = Math.min(OPERATION_TOKENS_MAX, tokens.length); length > 0; length--) {
    const key = tokens.slice(0, length).join(".");
    const operation = operations.get(key);
    if (operation === undefined) continue;
    const names = tokens.slice(length);
    const [min, max] = nameCountOf(key);
    return { operation, names, isWellFormed: names.length >= min && names.length <= max && !names.includes("") };
  }
  return undefined;
}

/** A stream operation names a stream, a consumer operation a stream and a consumer, and any other operation nothing. */
function nameCountOf(key: string): NameCount {
  const count = key.startsWith("CONSUMER.") ? 2 : key.startsWith("STREAM.") ? 1 : 0;
  return EXCEPTIONS.get(key) ?? [count, count];
}
