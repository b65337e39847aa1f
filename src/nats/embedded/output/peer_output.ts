/**
 * Limits the output that waits for all routes and leaf connections together. Each may hold a multiple of what is still free,
 * like a port in a switch's shared buffer, so a stalled one leaves room for the others.
 *
 * Invariant: the total exceeds the limit by at most one message, and by the small messages of connections that keep up.
 */
import type { Outbox, OutputTotal } from "./outbox.ts";

/** One connection alone can take three quarters of the limit. */
const TIMES_FREE = 3;
/** This much output is admitted whatever the others hold. */
const RESERVED = 16 * 1024;
const CROWDED = 1 / 16;

export class PeerOutput implements OutputTotal {
  bytes = 0;
  readonly #limit: () => number;

  constructor(limit: () => number) {
    this.#limit = limit;
  }

  /** Whether a message of `size` bytes may be added to an outbox that counts towards this total. */
  admits(outbox: Outbox, size: number): boolean {
    return outbox.pending + size <= RESERVED || outbox.memory < TIMES_FREE * (this.#limit() - this.bytes);
  }

  /** Whether those who can wait should add no large messages. */
  get isCrowded(): boolean {
    return this.bytes > CROWDED * this.#limit();
  }
}
