/** A map whose keys are subject patterns, stored as a trie of tokens: a lookup visits only the patterns that can match. */

export interface SubjectEntry<T> {
  readonly pattern: string;
  readonly value: T;
}

interface Node<T> {
  entry: SubjectEntry<T> | undefined;
  children: Map<string, Node<T>> | undefined;
}

/** Every node other than the root has an entry or a child. Patterns are valid: `>` is only ever the last token. */
export class SubjectMap<T> {
  readonly #root: Node<T> = { entry: undefined, children: undefined };

  /** A map of `patterns`, each with the same value. */
  static of<T>(patterns: Iterable<string>, value: T): SubjectMap<T> {
    const map = new SubjectMap<T>();
    for (const pattern of patterns) map.set(pattern, value);
    return map;
  }

  set(pattern: string, value: T): void {
    let node = this.#root;
    for (const token of pattern.split(".")) {
      const children = node.children ??= new Map();
      if (!children.has(token)) children.set(token, { entry: undefined, children: undefined });
      node = children.get(token)!;
    }
    node.entry = { pattern, value };
  }

  delete(pattern: string): void {
    const tokens = pattern.split(".");
    const path = [this.#root];
    for (const token of tokens) {
      const child = path.at(-1)!.children?.get(token);
      if (child === undefined) return;
      path.push(child);
    }
    path.at(-1)!.entry = undefined;
    for (let i = tokens.length; i > 0 && path[i]!.entry === undefined && !path[i]!.children?.size; i--) {
      path[i - 1]!.children!.delete(tokens[i - 1]!);
    }
  }

  /** Returns an entry that `accept`s and whose pattern matches some subject that `pattern` matches too. */
  findOverlapping(pattern: string, accept: (entry: SubjectEntry<T>) => boolean = always): SubjectEntry<T> | undefined {
    return this.#find(pattern, true, accept);
  }

  /** Returns an entry that `accept`s and whose pattern matches every subject that `pattern` matches. */
  findCovering(pattern: string, accept: (entry: SubjectEntry<T>) => boolean = always): SubjectEntry<T> | undefined {
    return this.#find(pattern, false, accept);
  }

  /** `expands`: a wildcard in `pattern` also matches literal tokens in the map. */
  #find(pattern: string, expands: boolean, accept: (entry: SubjectEntry<T>) => boolean): SubjectEntry<T> | undefined {
    let level = [this.#root];
    for (const token of pattern.split(".")) {
      if (token === ">" && expands) return findBelow(level, accept);
      const next: Node<T>[] = [];
      for (const { children } of level) {
        if (children === undefined) continue;
        const rest = children.get(">")?.entry;
        if (rest !== undefined && accept(rest)) return rest;
        if (token === "*" && expands) {
          for (const [key, child] of children) if (key !== ">") next.push(child);
        } else if (token !== ">") {
          const literal = token === "*" ? undefined : children.get(token);
          const any = children.get("*");
          if (literal !== undefined) next.push(literal);
          if (any !== undefined) next.push(any);
        }
      }
      if (next.length === 0) return undefined;
      level = next;
    }
    return level.find(({ entry }) => entry !== undefined && accept(entry))?.entry;
  }
}

function always(): boolean {
  return true;
}

/** Searches all descendants of `nodes`, which it consumes. */
function findBelow<T>(nodes: Node<T>[], accept: (entry: SubjectEntry<T>) => boolean): SubjectEntry<T> | undefined {
  for (let node = nodes.pop(); node !== undefined; node = nodes.pop()) {
    for (const child of node.children?.values() ?? []) {
      if (child.entry !== undefined && accept(child.entry)) return child.entry;
      nodes.push(child);
    }
  }
  return undefined;
}
