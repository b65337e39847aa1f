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

const DOT = 0x2e;

interface Branch<T> {
  readonly token: string;
  readonly children: Branch<T>[];
  /** Set if an operation ends with this token. */
  end?: { readonly operation: T; readonly nameCount: NameCount };
}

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

/** The operations, in a tree of their tokens. */
export class Routes<T> {
  readonly #root: Branch<T> = { token: "", children: [] };

  /** A key has the operation's tokens, e.g. `STREAM.CREATE`. */
  constructor(operations: Readonly<Record<string, T>>) {
    for (const [key, operation] of Object.entries(operations)) {
      let branch = this.#root;
      for (const token of key.split(".")) {
        let child = branch.children.find((each) => each.token === token);
        if (child === undefined) branch.children.push(child = { token, children: [] });
        branch = child;
      }
      branch.end = { operation, nameCount: nameCountOf(key) };
    }
  }

  /** Finds the operation whose tokens begin at `start`, after the API prefix. The longest key wins. */
  find(subject: string, start: number): Route<T> | undefined {
    let found: Branch<T>["end"], namesStart = 0;
    for (let branch = childAt(this.#root, subject, start); branch; branch = childAt(branch, subject, start)) {
      start += branch.token.length + 1;
      if (branch.end === undefined) continue;
      found = branch.end;
      namesStart = start;
    }
    if (found === undefined) return undefined;
    const { operation, nameCount } = found;
    const names = tokensFrom(subject, namesStart);
    const isWellFormed = names.length >= nameCount[0] && names.length <= nameCount[1] && !names.includes("");
    return { operation, names, isWellFormed };
  }
}

function childAt<T>({ children }: Branch<T>, subject: string, start: number): Branch<T> | undefined {
  const length = endOfToken(subject, start) - start;
  return children.find(({ token }) => token.length === length && subject.startsWith(token, start));
}

/** `split` takes several times as long. */
function tokensFrom(subject: string, start: number): string[] {
  const tokens: string[] = [];
  for (let end; start <= subject.length; start = end + 1) {
    tokens.push(subject.slice(start, end = endOfToken(subject, start)));
  }
  return tokens;
}

function endOfToken(subject: string, start: number): number {
  let end = start;
  while (end < subject.length && subject.charCodeAt(end) !== DOT) end++;
  return end;
}

/** A stream operation names a stream, a consumer operation a stream and a consumer, and any other operation nothing. */
function nameCountOf(key: string): NameCount {
  const count = key.startsWith("CONSUMER.") ? 2 : key.startsWith("STREAM.") ? 1 : 0;
  return EXCEPTIONS.get(key) ?? [count, count];
}
