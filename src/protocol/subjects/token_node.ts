/** A node of a trie of subject tokens. Most nodes have one child, and a map would cost more memory than the node. */

export class TokenNode<Child> {
  #onlyToken = "";
  #only: Child | undefined;
  /** Replaces the only child when a second one is added. */
  #children: Map<string, Child> | undefined;

  get isLeaf(): boolean {
    return this.#only === undefined && this.#children === undefined;
  }

  get childCount(): number {
    return this.#children?.size ?? (this.#only === undefined ? 0 : 1);
  }

  child(token: string): Child | undefined {
    if (this.#children !== undefined) return this.#children.get(token);
    return token === this.#onlyToken ? this.#only : undefined;
  }

  children(): Iterable<Child> {
    return this.#children?.values() ?? (this.#only === undefined ? [] : [this.#only]);
  }

  entries(): Iterable<readonly [string, Child]> {
    return this.#children ?? (this.#only === undefined ? [] : [[this.#onlyToken, this.#only]]);
  }

  /** Returns `child`. The token must not have a child yet. */
  addChild(token: string, child: Child): Child {
    if (this.isLeaf) {
      this.#onlyToken = token;
      return this.#only = child;
    }
    this.#children ??= new Map([[this.#onlyToken, this.#only!]]);
    this.#children.set(token, child);
    this.#only = undefined;
    return child;
  }

  /** The token must have a child. */
  deleteChild(token: string): void {
    this.#only = undefined;
    if (this.#children?.delete(token) && this.#children.size === 0) this.#children = undefined;
  }
}
