/**
 * Limits the output that waits for all routes and leaf connections together. Each may hold a multiple of what is still free,
 * like a port in a switch's shared buffer, so a stalled one leaves room for the others.
 *
 * Invariant: the total exceeds the limit by at most one message, and by the small messages of connections that keep up.
 */
import type { Outbox, OutputTotal } from "./outbox.ts";
import { SHARED_FROM, SharedPayloads } from "./shared_payloads.ts";

/** One connection alone can take three quarters of the limit. */
const TIMES_FREE = 3;
/** This much output is admitted whatever the others hold. */
const RESERVED = 16 * 1024;
const CROWDED = 1 / 16;

export class PeerOutput implements OutputTotal {
  unshared = 0;
  readonly payloads = new SharedPayloads();
  readonly #limit: () => number;

  constructor(limit: () => number) {
    this.#limit = limit;
  }

  get bytes(): number {
    return this.unshared + this.payloads.bytes;
  }

  /** Whether a payload should be shared. That is slower than a copy, so it begins when the rest of the total is large. */
  shares(outbox: Outbox, size: number): boolean {
    return size >= SHARED_FROM && this.bytes - outbox.memory > CROWDED * this.#limit();
  }

  /** Whether a message of `size` bytes may be added to an outbox that counts towards this total. */
  admits(outbox: Outbox, size: number): boolean {
    return this.#fits(outbox, size, this.bytes);
  }

  /**
   * As {@link admits}, for a connection that drops what is refused. A slow one must leave room for this message once more. One
   * that keeps up does not pay for `data` if another has just shared it.
   */
  admitsDroppable(outbox: Outbox, size: number, data: () => Uint8Array, keepsUp: boolean): boolean {
    if (!keepsUp) return this.#fits(outbox, size, this.bytes + 2 * size);
    return this.admits(outbox, size) || (this.#fits(outbox, size, this.bytes - size) && this.#isHeld(outbox, data()));
  }

  #isHeld(outbox: Outbox, data: Uint8Array): boolean {
    return this.shares(outbox, data.length) && this.payloads.has(data);
  }

  #fits(outbox: Outbox, size: number, total: number): boolean {
    const { pending, memory } = outbox;
    return pending + size <= RESERVED || Math.max(pending, memory) < TIMES_FREE * (this.#limit() - total);
  }

  /** Whether those who can wait should add no large messages. */
  get isCrowded(): boolean {
    return this.bytes > CROWDED * this.#limit();
  }
}
