/** Limits the input that is buffered for a group of connections together. */

/** A connection may hold this much without being counted. It is enough for the longest CONNECT of a default NATS client. */
const UNCOUNTED = 8 * 1024;
/** A holder has stalled if the others have been read this often on average since its last input. */
const STALLED_READS = 2;

export interface InputHolder {
  /** Closes the connection. `why` is for the log. */
  evict(why: string): void;
}

export interface InputLimit {
  /** Above this total, holders that have stalled are evicted. */
  readonly bytes: number;
  /** Above this total, holders are evicted although they are still sending. */
  most(): number;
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
  /** The oldest first. `read` is the value of `#reads` at the holder's last input. */
  readonly #held = new Map<InputHolder, { readonly bytes: number; readonly read: number }>();
  #total = 0;
  #reads = 0;
  /** The bytes that have arrived since the last call of `reclaim`. */
  #arrived = 0;

  constructor(limit: InputLimit) {
    this.#limit = limit;
  }

  /** Above the limit the oldest holders are evicted. */
  hold(holder: InputHolder, bytes: number): void {
    if (bytes <= UNCOUNTED) return this.release(holder);
    const limit = this.#limit;
    const growth = bytes - (this.#held.get(holder)?.bytes ?? 0);
    this.#total += growth;
    this.#held.set(holder, { bytes, read: ++this.#reads });
    if (this.#total > limit.usual) this.#arrived += Math.max(0, growth);
    if (this.#arrived >= limit.reclaimAfter) {
      this.#arrived = 0;
      limit.reclaim?.();
    }
    for (const [oldest, { read }] of this.#held) {
      const hasStalled = this.#reads - read > STALLED_READS * this.#held.size;
      const allowed = hasStalled ? limit.bytes : limit.most();
      if (this.#total <= allowed) return;
      this.release(oldest);
      oldest.evict(limit.why(allowed));
    }
  }

  /** As {@link hold}, but the holder becomes the newest. */
  renew(holder: InputHolder, bytes: number): void {
    const held = this.#held.get(holder);
    if (held !== undefined && this.#held.delete(holder)) this.#held.set(holder, held);
    this.hold(holder, bytes);
  }

  release(holder: InputHolder): void {
    this.#total -= this.#held.get(holder)?.bytes ?? 0;
    this.#held.delete(holder);
  }
}
