/**
 * Finds the overlapping patterns of two tries by walking both together. Looking up one trie's patterns one by one would
 * visit all children of a node again for each pattern with a `*` there.
 */
import { StepBudget, type Steps } from "./steps.ts";
import type { TokenNode } from "./token_node.ts";

/** Two nodes whose patterns overlap. `rest` names the one that ends in `>`, and so overlaps the other's descendants. */
type Pair<A, B> = readonly [a: A, b: B, rest?: "a" | "b"];

/**
 * Calls `test` once for each pair of nodes whose patterns match a common subject, until it returns `true`. The nodes may
 * have no value. `>` is only ever the last token. A pattern that is added between two steps may be missed.
 */
export function* someOverlap<A extends TokenNode<A>, B extends TokenNode<B>>(
  rootA: A,
  rootB: B,
  test: (a: A, b: B) => boolean,
): Steps<boolean> {
  const budget = new StepBudget();
  const open: Pair<A, B>[] = [[rootA, rootB]];
  for (let pair = open.pop(); pair !== undefined; pair = open.pop()) {
    const [a, b, rest] = pair;
    if (test(a, b)) return true;
    const before = open.length;
    if (rest === "a") { for (const child of b.children()) open.push([a, child, rest]); }
    else if (rest === "b") { for (const child of a.children()) open.push([child, b, rest]); }
    else if (!a.isLeaf && !b.isLeaf) {
      addWildcardPairs(a, b, open);
      addLiteralPairs(a, b, open);
    }
    if (budget.spend(1 + open.length - before + Math.min(a.childCount, b.childCount))) yield;
  }
  return false;
}

function addWildcardPairs<A extends TokenNode<A>, B extends TokenNode<B>>(a: A, b: B, open: Pair<A, B>[]): void {
  const [restA, restB, anyA, anyB] = [a.child(">"), b.child(">"), a.child("*"), b.child("*")];
  if (restA !== undefined || anyA !== undefined) {
    for (const child of b.children()) {
      if (restA !== undefined) open.push([restA, child, "a"]);
      if (anyA !== undefined && child !== restB) open.push([anyA, child]);
    }
  }
  if (restB !== undefined || anyB !== undefined) {
    for (const child of a.children()) {
      if (child === restA) continue;
      if (restB !== undefined) open.push([child, restB, "b"]);
      if (anyB !== undefined && child !== anyA) open.push([child, anyB]);
    }
  }
}

/** Looks up the tokens of the node that has fewer children. */
function addLiteralPairs<A extends TokenNode<A>, B extends TokenNode<B>>(a: A, b: B, open: Pair<A, B>[]): void {
  for (const [token] of (a.childCount <= b.childCount ? a : b).entries()) {
    if (token === "*" || token === ">") continue;
    const childA = a.child(token);
    const childB = b.child(token);
    if (childA !== undefined && childB !== undefined) open.push([childA, childB]);
  }
}
