/** Limits the input that is buffered for a group of connections together. */

/** A connection may hold this much without being counted. It is enough for the longest CONNECT of a default NATS client. */
const UNCOUNTED = 8 * 1024;

export interface InputHolder {
  /** Closes the connection. `why` is for the log. */
  evict(why: string): void;
}

export interface InputLimit {
  bytes(): number;
  /** Returns the log text for an eviction. */
  why(limit: number): string;
  /** Up to this total, the input is ordinary traffic and causes no call of `reclaim`. */
  readonly usual: number;
  /** Evicted input stays in memory until it is collected, so this is called after every `reclaimAfter` bytes. */
  readonly reclaim: (() => void) | undefined;
  readonly reclaimAfter: number;
}

export class InputBuffers {
  readonly #limit: InputLimit;
  /** The oldest first. */
  readonly #held = new Map<InputHolder, number>();
  #total = 0;
  /** The bytes that have arrived since the last call of `reclaim`. */
  #arrived = 0;

  constructor(limit: InputLimit) {
    this.#limit = limit;
  }

  /** Above the limit the oldest holders are evicted. */
  hold(holder: InputHolder, bytes: number): void {
    if (bytes <= UNCOUNTED) return this.release(holder);
    const limit = this.#limit;
    const growth = bytes - (this.#held.get(holder) ?? 0);
    this.#total += growth;
    this.#held.set(holder, bytes);
    if (this.#total > limit.usual) this.#arrived += Math.max(0, growth);
    if (this.#arrived >= limit.reclaimAfter) {
      this.#arrived = 0;
      limit.reclaim?.();
    }
    const allowed = limit.bytes();
    for (const oldest of this.#held.keys()) {
      if (this.#total <= allowed) return;
      this.release(oldest);
      oldest.evict(limit.why(allowed));
    }
  }

  /** As {@link hold}, but the holder becomes the newest, so that those that have stalled are evicted first. */
  renew(holder: InputHolder, bytes: number): void {
    const held = this.#held.get(holder);
    if (held !== undefined && this.#held.delete(holder)) this.#held.set(holder, held);
    this.hold(holder, bytes);
  }

  release(holder: InputHolder): void {
    this.#total -= this.#held.get(holder) ?? 0;
    this.#held.delete(holder);
  }
}
