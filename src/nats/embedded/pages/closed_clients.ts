/** The recently closed connections, for monitoring. The oldest are evicted first. */
import type { ConnectionView } from "./connection_view.ts";

export class ClosedClients {
  #ring: ConnectionView[] = [];
  #next = 0;
  #total = 0;

  /** The number closed since the start, including evicted ones. */
  get total(): number {
    return this.#total;
  }

  /** Adds a connection, keeping at most `limit`. */
  add(view: ConnectionView, limit: number): void {
    this.#total++;
    if (limit <= 0) return;
    if (this.#ring.length < limit) {
      this.#ring.push(view);
      return;
    }
    this.#ring[this.#next % limit] = view;
    this.#next++;
  }

  /** Returns the kept connections in no particular order. */
  list(): readonly ConnectionView[] {
    return this.#ring;
  }
}
