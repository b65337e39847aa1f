/**
 * Passes CONNECTs to the broker at the rate that it finishes them, in order. The others wait here, where a client that
 * gives up has cost the broker nothing. Each account has its own queue, because its broker can stall alone.
 */

/** Enough to fill the batches of a commit, and to keep a distant broker busy. */
export const CONNECTS_AT_ONCE = 256;

interface Line {
  readonly active: Set<object>;
  /** The limit on connections limits these. */
  readonly waiting: Map<object, () => void>;
  isAdvancing: boolean;
}

export class ConnectQueue {
  readonly #lines = new Map<string, Line>();

  /** Calls `begin` when it is the client's turn. Returns whether the client has to wait for that. */
  enter(account: string, client: object, begin: () => void): boolean {
    const line = this.#lines.get(account) ?? { active: new Set(), waiting: new Map(), isAdvancing: false };
    this.#lines.set(account, line);
    line.waiting.set(client, begin);
    this.#advance(account, line);
    return line.waiting.has(client);
  }

  /** The client has its CONNACK, or is gone. Idempotent. */
  leave(account: string, client: object): void {
    const line = this.#lines.get(account);
    line?.waiting.delete(client);
    if (line?.active.delete(client) === true) this.#advance(account, line);
  }

  #advance(account: string, line: Line): void {
    // A client that is refused leaves within `begin`, and thousands of those must not nest.
    if (line.isAdvancing) return;
    line.isAdvancing = true;
    for (const [client, begin] of line.waiting) {
      if (line.active.size >= CONNECTS_AT_ONCE) break;
      line.waiting.delete(client);
      line.active.add(client);
      begin();
    }
    line.isAdvancing = false;
    if (line.active.size === 0) this.#lines.delete(account);
  }
}
