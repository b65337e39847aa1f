/** Maps subject filters to values, and finds the values whose filters match a subject without visiting the others. */
import { type ByteText, byteTextIn, byteTextOf, type PlainText, splitBytes } from "../../protocol/bytes/byte_text.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { findInSteps, type Steps } from "../../protocol/steps.ts";
import { TokenNode } from "../../protocol/subjects/token_node.ts";
import { someOverlap } from "../../protocol/subjects/trie_overlap.ts";

/** Tokens have one character per byte. The wildcards are tokens like any other. */
class Node<T> extends TokenNode<Node<T>> {
  /** The values of the filters that end here: most filters have only one, which needs no set. */
  #first: T | undefined;
  #others: Set<T> | undefined;
  /** All values, until they change. */
  #list: readonly T[] | undefined;

  get hasValue(): boolean {
    return this.#first !== undefined || (this.#others?.size ?? 0) > 0;
  }

  get isEmpty(): boolean {
    return this.isLeaf && !this.hasValue;
  }

  add(value: T): void {
    if (value === this.#first || this.#others?.has(value)) return;
    this.#list = undefined;
    if (this.#first === undefined) this.#first = value;
    else (this.#others ??= new Set()).add(value);
  }

  delete(value: T): void {
    this.#list = undefined;
    if (value === this.#first) this.#first = undefined;
    else this.#others?.delete(value);
  }

  some(test: (value: T) => boolean): boolean {
    return (this.#first !== undefined && test(this.#first)) || this.#others?.values().some(test) === true;
  }

  collect(lists: (readonly T[])[]): void {
    const first = this.#first;
    if (this.#others?.size) {
      lists.push(this.#list ??= first === undefined ? [...this.#others] : [first, ...this.#others]);
    } else if (first !== undefined) lists.push([first]);
  }
}

export class FilterTree<T> {
  readonly #root = new Node<T>();

  static *of(filters: readonly PlainText[]): Steps<FilterTree<true>> {
    const tree = new FilterTree<true>();
    yield* findInSteps(filters, (filter) => void tree.add(filter, true));
    return tree;
  }

  add(filter: PlainText, value: T): void {
    let node = this.#root;
    for (const token of tokensOf(filter)) node = node.child(token) ?? node.addChild(token, new Node());
    node.add(value);
  }

  remove(filter: PlainText, value: T): void {
    const tokens = tokensOf(filter);
    const path = [this.#root];
    for (const token of tokens) {
      const child = path.at(-1)!.child(token);
      if (child === undefined) return;
      path.push(child);
    }
    path.at(-1)!.delete(value);
    while (path.length > 1 && path.pop()!.isEmpty) path.at(-1)!.deleteChild(tokens[path.length - 1]!);
  }

  /** Returns the values of the matching filters, one list per filter. */
  match({ bytes, start, end }: ByteRun): (readonly T[])[] {
    const found: (readonly T[])[] = [];
    const tokens = splitBytes(byteTextIn(bytes, start, end), ".");
    let level = [this.#root];
    for (let i = 0; i < tokens.length; i++) {
      const token = tokens[i]!;
      const next: Node<T>[] = [];
      for (const node of level) {
        if (i === 0 || token !== "" || i + 1 < tokens.length) node.child(">")?.collect(found);
        const literal = token === ">" ? undefined : node.child(token);
        const any = token === "*" || token === "" ? undefined : node.child("*");
        if (literal !== undefined) next.push(literal);
        if (any !== undefined) next.push(any);
      }
      if ((level = next).length === 0) break;
    }
    for (const node of level) node.collect(found);
    return found;
  }

  /** Whether `test` holds for the value of a filter that matches some subject that a filter of `other` matches too. */
  someOverlapping(other: FilterTree<unknown>, test: (value: T) => boolean): Steps<boolean> {
    return someOverlap(this.#root, other.#root, (own) => own.some(test));
  }
}

function tokensOf(filter: PlainText): ByteText[] {
  return splitBytes(byteTextOf(filter), ".");
}
