/** Maps subject filters to values, and finds the values whose filters match a subject without visiting the others. */
import { type ByteRun, latin1 } from "../../protocol/bytes.ts";

class Node<T> {
  /** By token, one character per byte. The wildcard `*` is a key like any other. */
  children: Map<string, Node<T>> | undefined;
  /** Values of the filters that end here. */
  exact: Set<T> | undefined;
  /** Values of the filters that continue with `>`. */
  rest: Set<T> | undefined;

  get isEmpty(): boolean {
    return !this.children?.size && !this.exact?.size && !this.rest?.size;
  }
}

const encoder = new TextEncoder();

export class FilterTree<T> {
  readonly #root = new Node<T>();

  add(filter: string, value: T): void {
    const { tokens, isOpen } = parse(filter);
    let node = this.#root;
    for (const token of tokens) {
      const children = node.children ??= new Map();
      if (!children.has(token)) children.set(token, new Node());
      node = children.get(token)!;
    }
    (isOpen ? node.rest ??= new Set() : node.exact ??= new Set()).add(value);
  }

  remove(filter: string, value: T): void {
    const { tokens, isOpen } = parse(filter);
    const path = [this.#root];
    for (const token of tokens) {
      const child = path.at(-1)!.children?.get(token);
      if (child === undefined) return;
      path.push(child);
    }
    (isOpen ? path.at(-1)!.rest : path.at(-1)!.exact)?.delete(value);
    while (path.length > 1 && path.pop()!.isEmpty) path.at(-1)!.children!.delete(tokens[path.length - 1]!);
  }

  /** Returns each value once, however many of its filters match. */
  match({ bytes, start, end }: ByteRun): Set<T> {
    const found = new Set<T>();
    let level = [this.#root];
    for (const token of latin1(bytes, start, end).split(".")) {
      const next: Node<T>[] = [];
      for (const { children, rest } of level) {
        if (rest !== undefined) { for (const value of rest) found.add(value); }
        const literal = children?.get(token);
        const any = token === "*" || token === "" ? undefined : children?.get("*");
        if (literal !== undefined) next.push(literal);
        if (any !== undefined) next.push(any);
      }
      if ((level = next).length === 0) break;
    }
    for (const { exact } of level) if (exact !== undefined) { for (const value of exact) found.add(value); }
    return found;
  }
}

function parse(filter: string): { readonly tokens: readonly string[]; readonly isOpen: boolean } {
  const tokens = latin1(encoder.encode(filter)).split(".");
  const isOpen = tokens.at(-1) === ">";
  return { tokens: isOpen ? tokens.slice(0, -1) : tokens, isOpen };
}
