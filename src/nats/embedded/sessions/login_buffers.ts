/** Limits the input that is buffered for all connections that have not logged in. */

/** A connection may hold this much without being counted. It is enough for the longest CONNECT of a default NATS client. */
const UNCOUNTED = 8 * 1024;

export interface LoginHolder {
  /** Closes the connection. `why` is for the log. */
  evict(why: string): void;
}

export class LoginBuffers {
  readonly #limit: number;
  /** The oldest first. */
  readonly #held = new Map<LoginHolder, number>();
  #total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Above the limit the oldest holders are evicted, because a real login is over quickly. */
  hold(holder: LoginHolder, bytes: number): void {
    if (bytes <= UNCOUNTED) return this.release(holder);
    this.#total += bytes - (this.#held.get(holder) ?? 0);
    this.#held.set(holder, bytes);
    for (const oldest of this.#held.keys()) {
      if (this.#total <= this.#limit) return;
      this.release(oldest);
      oldest.evict(`connections without a login have sent more than ${this.#limit} bytes: closing the oldest`);
    }
  }

  release(holder: LoginHolder): void {
    this.#total -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }
}
