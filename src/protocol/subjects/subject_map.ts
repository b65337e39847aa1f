/** A map whose keys are subject patterns, stored as a trie of tokens: a lookup visits only the patterns that can match. */
import type { Steps } from "../steps.ts";
import { TokenNode } from "./token_node.ts";
import { someOverlap } from "./trie_overlap.ts";

export interface SubjectEntry<T> {
  readonly pattern: string;
  readonly value: T;
}

class Node<T> extends TokenNode<Node<T>> {
  entry: SubjectEntry<T> | undefined;

  get hasValue(): boolean {
    return this.entry !== undefined;
  }
}

/** Every node other than the root has an entry or a child. Patterns are valid: `>` is only ever the last token. */
export class SubjectMap<T> {
  readonly #root = new Node<T>();

  /** A map of `patterns`, each with the same value. */
  static of<T>(patterns: Iterable<string>, value: T): SubjectMap<T> {
    const map = new SubjectMap<T>();
    for (const pattern of patterns) map.set(pattern, value);
    return map;
  }

  set(pattern: string, value: T): void {
    this.#nodeOf(pattern).entry = { pattern, value };
  }

  /** Sets the pattern unless it has an entry already, which is returned then. */
  add(pattern: string, value: T): SubjectEntry<T> | undefined {
    const node = this.#nodeOf(pattern);
    const present = node.entry;
    node.entry ??= { pattern, value };
    return present;
  }

  #nodeOf(pattern: string): Node<T> {
    let node = this.#root;
    for (const token of pattern.split(".")) node = node.child(token) ?? node.addChild(token, new Node());
    return node;
  }

  /** Sets all entries of `other`, which is not used afterwards. It visits only the nodes that both maps have. */
  absorb(other: SubjectMap<T>): void {
    const open: [Node<T>, Node<T>][] = [[this.#root, other.#root]];
    for (let next = open.pop(); next !== undefined; next = open.pop()) {
      const [own, theirs] = next;
      own.entry = theirs.entry ?? own.entry;
      for (const [token, child] of theirs.entries()) {
        const present = own.child(token);
        if (present === undefined) own.addChild(token, child);
        else open.push([present, child]);
      }
    }
  }

  /** Returns whether the pattern had an entry. */
  delete(pattern: string): boolean {
    const tokens = pattern.split(".");
    const path = [this.#root];
    for (const token of tokens) {
      const child = path.at(-1)!.child(token);
      if (child === undefined) return false;
      path.push(child);
    }
    if (path.at(-1)!.entry === undefined) return false;
    path.at(-1)!.entry = undefined;
    for (let i = tokens.length; i > 0 && path[i]!.entry === undefined && path[i]!.isLeaf; i--) {
      path[i - 1]!.deleteChild(tokens[i - 1]!);
    }
    return true;
  }

  /** Returns an entry that `accept`s and whose pattern matches some subject that `pattern` matches too. */
  findOverlapping(pattern: string, accept: (entry: SubjectEntry<T>) => boolean = always): SubjectEntry<T> | undefined {
    return find(this.#root, { tokens: pattern.split("."), expands: true, accept });
  }

  /** Returns the values of all entries whose patterns match some subject that `pattern` matches too. */
  valuesOverlapping(pattern: string): Set<T> {
    const values = new Set<T>();
    this.findOverlapping(pattern, ({ value }) => {
      values.add(value);
      return false;
    });
    return values;
  }

  /** Whether `test` holds for an entry and one of `other` whose patterns match a common subject. `other` may be this map. */
  someOverlapping<Other>(other: SubjectMap<Other>, test: (own: T, theirs: Other) => boolean): Steps<boolean> {
    return someOverlap(this.#root, other.#root, (own, theirs) => test(own.entry!.value, theirs.entry!.value));
  }

  /** Returns an entry that `accept`s and whose pattern matches every subject that `pattern` matches. */
  findCovering(pattern: string, accept: (entry: SubjectEntry<T>) => boolean = always): SubjectEntry<T> | undefined {
    return find(this.#root, { tokens: pattern.split("."), expands: false, accept });
  }
}

function always(): boolean {
  return true;
}

interface Query<T> {
  readonly tokens: readonly string[];
  /** Whether a wildcard in the query also matches literal tokens in the map. */
  readonly expands: boolean;
  readonly accept: (entry: SubjectEntry<T>) => boolean;
}

/** Searches depth first, and literal tokens before `*`. It does not recurse, because clients choose the depth. */
function find<T>(root: Node<T>, { tokens, expands, accept }: Query<T>): SubjectEntry<T> | undefined {
  /** The nodes that remain to be tried, each with the position of the next token. */
  let forks: [Iterator<Node<T>>, number][] | undefined;
  for (let node: Node<T> | undefined = root, at = 0;; at++) {
    while (node === undefined) {
      const fork = forks?.at(-1);
      if (fork === undefined) return undefined;
      node = fork[0].next().value;
      at = fork[1];
      if (node === undefined) forks?.pop();
    }
    const parent: Node<T> = node;
    const token = tokens[at];
    node = undefined;
    if (token === undefined) {
      if (parent.entry !== undefined && accept(parent.entry)) return parent.entry;
    } else if (token === ">" && expands) {
      const found = findBelow([parent], accept);
      if (found !== undefined) return found;
    } else {
      const rest = parent.child(">");
      if (rest?.entry !== undefined && accept(rest.entry)) return rest.entry;
      if (token === "*" && expands) (forks ??= []).push([childrenBut(parent, rest), at + 1]);
      else if (token !== ">") {
        const any = parent.child("*");
        node = parent.child(token) ?? any;
        if (any !== undefined && any !== node) (forks ??= []).push([[any].values(), at + 1]);
      }
    }
  }
}

function* childrenBut<T>(node: Node<T>, except: Node<T> | undefined): Iterator<Node<T>> {
  for (const child of node.children()) if (child !== except) yield child;
}

/** Searches all descendants of `nodes`, which it consumes. */
function findBelow<T>(nodes: Node<T>[], accept: (entry: SubjectEntry<T>) => boolean): SubjectEntry<T> | undefined {
  for (let node = nodes.pop(); node !== undefined; node = nodes.pop()) {
    for (const child of node.children()) {
      if (child.entry !== undefined && accept(child.entry)) return child.entry;
      nodes.push(child);
    }
  }
  return undefined;
}
