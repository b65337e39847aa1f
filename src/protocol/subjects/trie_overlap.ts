/**
 * Finds the overlapping patterns of two tries by descending both together. A `*` overlaps every token of the other trie,
 * so comparing patterns or nodes one by one would take quadratic time. All nodes that a `*` reaches go on as one group.
 */
import { StepBudget, type Steps } from "../steps.ts";
import type { TokenNode } from "./token_node.ts";

interface Trie<Node> extends TokenNode<Node> {
  /** Whether a pattern ends here. */
  readonly hasValue: boolean;
}

/**
 * The pattern of each node in `a` overlaps that of each in `b`. Invariant: no pair of nodes is in two groups. `rest` names
 * the side whose nodes end in `>`, and so overlap all descendants of the other.
 */
type Group<A, B> = readonly [a: readonly A[], b: readonly B[], rest?: "a" | "b"];

/**
 * Calls `test` once for each pair of patterns that match a common subject, until it returns `true`. `>` is only ever the
 * last token. A pattern that is added or removed between two steps may or may not be seen.
 */
export function* someOverlap<A extends Trie<A>, B extends Trie<B>>(
  rootA: A,
  rootB: B,
  test: (a: A, b: B) => boolean,
): Steps<boolean> {
  const budget = new StepBudget();
  const open: Group<A, B>[] = [[[rootA], [rootB]]];
  for (let group = open.pop(); group !== undefined; group = open.pop()) {
    const [a, b, rest] = group;
    if (a.length === 0 || b.length === 0) continue;
    const endsB = b.filter(({ hasValue }) => hasValue);
    for (const endA of endsB.length === 0 ? [] : a.filter(({ hasValue }) => hasValue)) {
      if (endsB.some((endB) => endA.hasValue && endB.hasValue && test(endA, endB))) return true;
      if (budget.spend(endsB.length)) yield;
    }
    const [countA, countB] = [countChildren(a), countChildren(b)];
    if (rest === "a") open.push([a, childrenOf(b), rest]);
    else if (rest === "b") open.push([childrenOf(a), b, rest]);
    else if (countA > 0 && countB > 0) {
      addWildcardGroups(a, b, open);
      if (countA <= countB) forEachLiteral(a, b, (own, other) => open.push([own, other]));
      else forEachLiteral(b, a, (own, other) => open.push([other, own]));
    }
    if (budget.spend(a.length + b.length + Math.min(countA, countB))) yield;
  }
  return false;
}

function addWildcardGroups<A extends Trie<A>, B extends Trie<B>>(
  a: readonly A[],
  b: readonly B[],
  open: Group<A, B>[],
): void {
  const [restA, restB, anyA, anyB] = [childrenAt(a, ">"), childrenAt(b, ">"), childrenAt(a, "*"), childrenAt(b, "*")];
  if (restA.length > 0) open.push([restA, childrenOf(b), "a"]);
  if (restB.length > 0) open.push([childrenOf(a, ">"), restB, "b"]);
  if (anyA.length > 0) open.push([anyA, childrenOf(b, ">")]);
  if (anyB.length > 0) open.push([childrenOf(a, ">", "*"), anyB]);
}

/** Visits the children of both sides for each literal token that they share. `few` have fewer children than `many`. */
function forEachLiteral<Few extends Trie<Few>, Many extends Trie<Many>>(
  few: readonly Few[],
  many: readonly Many[],
  visit: (few: readonly Few[], many: readonly Many[]) => void,
): void {
  const byToken = new Map<string, [Few[], Many[]]>();
  for (const node of few) {
    for (const [token, child] of node.entries()) {
      if (token === "*" || token === ">") continue;
      const group = byToken.get(token);
      if (group === undefined) byToken.set(token, [[child], []]);
      else group[0].push(child);
    }
  }
  for (const node of many) {
    if (node.childCount <= byToken.size) {
      for (const [token, child] of node.entries()) byToken.get(token)?.[1].push(child);
      continue;
    }
    for (const [token, group] of byToken) {
      const child = node.child(token);
      if (child !== undefined) group[1].push(child);
    }
  }
  for (const [own, other] of byToken.values()) if (other.length > 0) visit(own, other);
}

function countChildren<Node>(nodes: readonly TokenNode<Node>[]): number {
  return nodes.reduce((sum, { childCount }) => sum + childCount, 0);
}

function childrenAt<Node>(nodes: readonly TokenNode<Node>[], token: string): Node[] {
  return nodes.flatMap((node) => node.child(token) ?? []);
}

function childrenOf<Node>(nodes: readonly TokenNode<Node>[], ...except: readonly string[]): Node[] {
  const children: Node[] = [];
  for (const node of nodes) {
    for (const [token, child] of node.entries()) if (!except.includes(token)) children.push(child);
  }
  return children;
}
