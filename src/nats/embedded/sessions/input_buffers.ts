/** Limits the input that is buffered for all connections that have not logged in. */

/** A connection may hold this much without being counted. It is enough for the longest CONNECT of a default NATS client. */
const UNCOUNTED = 8 * 1024;

export interface InputHolder {
  /** Closes the connection. `why` is for the log. */
  evict(why: string): void;
}

export class InputBuffers {
  readonly #limit: number;
  readonly #reclaim: (() => void) | undefined;
  /** The oldest first. */
  readonly #held = new Map<InputHolder, number>();
  #total = 0;
  /** The bytes that have arrived since the last call of `reclaim`. */
  #arrived = 0;

  /** Evicted input stays in memory until it is collected, so `reclaim` is called after every `limit` bytes. */
  constructor(limit: number, reclaim: (() => void) | undefined) {
    this.#limit = limit;
    this.#reclaim = reclaim;
  }

  /** Above the limit the oldest holders are evicted. */
  hold(holder: InputHolder, bytes: number): void {
    if (bytes <= UNCOUNTED) return this.release(holder);
    const limit = this.#limit;
    const growth = bytes - (this.#held.get(holder) ?? 0);
    this.#total += growth;
    this.#held.set(holder, bytes);
    this.#arrived += Math.max(0, growth);
    if (this.#arrived >= limit) {
      this.#arrived = 0;
      this.#reclaim?.();
    }
    for (const oldest of this.#held.keys()) {
      if (this.#total <= limit) return;
      this.release(oldest);
      oldest.evict(`connections without a login have sent more than ${limit} bytes: closing the oldest`);
    }
  }

  release(holder: InputHolder): void {
    this.#total -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }
}
