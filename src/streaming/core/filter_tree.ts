/** Maps subject filters to values, and finds the values whose filters match a subject without visiting the others. */
import { type ByteRun, latin1 } from "../../protocol/bytes.ts";
import { TokenNode } from "../../protocol/token_node.ts";

/** Tokens have one character per byte. The wildcards are tokens like any other. */
class Node<T> extends TokenNode<Node<T>> {
  /** The values of the filters that end here: most filters have only one, which needs no set. */
  #first: T | undefined;
  #others: Set<T> | undefined;
  /** All values, until they change. */
  #list: readonly T[] | undefined;

  get isEmpty(): boolean {
    return this.isLeaf && this.#first === undefined && !this.#others?.size;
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

  collect(lists: (readonly T[])[]): void {
    const first = this.#first;
    if (this.#others?.size) {
      lists.push(this.#list ??= first === undefined ? [...this.#others] : [first, ...this.#others]);
    } else if (first !== undefined) lists.push([first]);
  }
}

const encoder = new TextEncoder();

export class FilterTree<T> {
  readonly #root = new Node<T>();

  add(filter: string, value: T): void {
    let node = this.#root;
    for (const token of tokensOf(filter)) node = node.child(token) ?? node.addChild(token, new Node());
    node.add(value);
  }

  remove(filter: string, value: T): void {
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

  /** Returns each value once, however many of its filters match. */
  match({ bytes, start, end }: ByteRun): readonly T[] {
    const found: (readonly T[])[] = [];
    let level = [this.#root];
    for (const token of latin1(bytes, start, end).split(".")) {
      const next: Node<T>[] = [];
      for (const node of level) {
        node.child(">")?.collect(found);
        const literal = node.child(token);
        const any = token === "*" || token === "" ? undefined : node.child("*");
        if (literal !== undefined) next.push(literal);
        if (any !== undefined) next.push(any);
      }
      if ((level = next).length === 0) break;
    }
    for (const node of level) node.collect(found);
    return found.length < 2 ? found[0] ?? [] : [...new Set(found.flat())];
  }
}

function tokensOf(filter: string): string[] {
  return (/[^ -~]/.test(filter) ? latin1(encoder.encode(filter)) : filter).split(".");
}
