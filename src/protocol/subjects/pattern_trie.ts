/** Matches a subject in bytes against many patterns at once. A match allocates nothing. */
import { type ByteRun, sameBytes } from "../bytes/bytes.ts";

const DOT = 0x2e;
const STAR = 0x2a;
const GREATER = 0x3e;

class Node {
  /** Literal children by the hash of their token: the only one, or a map from the second on. */
  only: Node | undefined;
  children: Map<number, Node> | undefined;
  /** The next child of the same parent with the same hash. */
  collision: Node | undefined;
  star: Node | undefined;
  /** Whether a pattern ends here, and whether one continues with `>`. */
  isEnd = false;
  isOpen = false;
  /** During a match, the nodes that remain to be tried form a stack. Recursion would fail for a deep subject. */
  earlierFork: Node | undefined;
  resumeAt = 0;

  /** The token is `[start, end)` of the trie's text. */
  constructor(readonly start: number, readonly end: number, readonly hash: number) {}
}

export class PatternTrie {
  /** The patterns, concatenated. */
  readonly #text: Uint8Array;
  readonly #root = new Node(0, 0, 0);

  constructor(patterns: readonly string[]) {
    const encoder = new TextEncoder();
    const joined = patterns.map((pattern) => pattern.toWellFormed()).join("");
    const text = this.#text = encoder.encode(joined);
    const isAscii = text.length === joined.length;
    let start = 0;
    for (const pattern of patterns) {
      this.#add(start, start += isAscii ? pattern.length : encoder.encode(pattern).length);
    }
  }

  matches({ bytes, start, end }: ByteRun): boolean {
    /** The last `*` that was passed over for a literal token. */
    let fork: Node | undefined;
    // `at` is where the next token begins, and beyond `end` if there is none.
    for (let node: Node | undefined = this.#root, at = start;;) {
      if (node === undefined) {
        if (fork === undefined) return false;
        node = fork;
        at = fork.resumeAt;
        fork = fork.earlierFork;
      }
      if (at > end ? node.isEnd : node.isOpen && at < end) return true;
      const stop = tokenEnd(bytes, at, end);
      const literal: Node | undefined = at > end ? undefined : this.#child(node, bytes, at, stop);
      const star: Node | undefined = stop > at ? node.star : undefined;
      at = stop + 1;
      node = literal ?? star;
      if (literal === undefined || star === undefined) continue;
      star.resumeAt = at;
      star.earlierFork = fork;
      fork = star;
    }
  }

  #child({ only, children }: Node, bytes: Uint8Array, start: number, end: number): Node | undefined {
    let child = children === undefined ? only : children.get(hashOf(bytes, start, end));
    while (child !== undefined && !sameBytes(this.#text, child.start, child.end, bytes, start, end)) {
      child = child.collision;
    }
    return child;
  }

  #add(start: number, end: number): void {
    const text = this.#text;
    let node = this.#root;
    for (let at = start, stop = 0; at <= end; at = stop + 1) {
      stop = tokenEnd(text, at, end);
      const wildcard = stop === at + 1 ? text[at] : 0;
      if (wildcard === GREATER && stop === end) return void (node.isOpen = true);
      if (wildcard === STAR) node = node.star ??= new Node(at, stop, 0);
      else node = this.#child(node, text, at, stop) ?? link(node, new Node(at, stop, hashOf(text, at, stop)));
    }
    node.isEnd = true;
  }
}

function link(parent: Node, child: Node): Node {
  const { only } = parent;
  if (only === undefined) return parent.only = child;
  const children = parent.children ??= new Map([[only.hash, only]]);
  child.collision = children.get(child.hash);
  children.set(child.hash, child);
  return child;
}

function tokenEnd(bytes: Uint8Array, at: number, end: number): number {
  while (at < end && bytes[at] !== DOT) at++;
  return at;
}

/** FNV-1a, cut to a small integer. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return hash >>> 2;
}
