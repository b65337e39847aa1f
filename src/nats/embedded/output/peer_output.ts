/**
 * Limits the output that waits for all routes and leaf connections together. Each may hold a multiple of what is still free,
 * like a port in a switch's shared buffer, so a stalled one leaves room for the others.
 *
 * Invariant: the total exceeds the limit by at most one message, and by the small messages of connections that keep up.
 */
import type { BufferMemory } from "../../../protocol/memory_buffers.ts";
import type { Outbox, OutputTotal } from "./outbox.ts";
import { SHARED_FROM, SharedPayloads } from "./shared_payloads.ts";

/** One connection alone can take three quarters of the limit. */
const TIMES_FREE = 3;
/** This much output is admitted whatever the others hold. */
const RESERVED = 16 * 1024;
const CROWDED = 1 / 16;

export class PeerOutput implements OutputTotal {
  readonly payloads = new SharedPayloads();
  readonly #memory: BufferMemory;
  #unshared = 0;

  constructor(memory: BufferMemory) {
    this.#memory = memory;
  }

  get unshared(): number {
    return this.#unshared;
  }

  /** An outbox sets this after each change, also of its shared payloads. */
  set unshared(bytes: number) {
    this.#unshared = bytes;
    this.#memory.add(this.bytes - this.#memory.bytes);
  }

  get bytes(): number {
    return this.#unshared + this.payloads.bytes;
  }

  /** Whether a payload should be shared. That is slower than a copy, so it begins when the rest of the total is large. */
  shares(outbox: Outbox, size: number): boolean {
    return size >= SHARED_FROM && this.bytes - outbox.memory > CROWDED * this.#memory.limit;
  }

  /**
   * Whether a message of `size` bytes may be added to an outbox that counts towards this total. `spared` bytes of the limit, but
   * at most half of it, are not for this outbox.
   */
  admits({ pending, memory }: Outbox, size: number, spared = 0): boolean {
    if (pending + size <= RESERVED) return true;
    const limit = this.#memory.limit;
    const forOthers = spared === 0 ? 0 : Math.min(spared, limit / 2) + size;
    return Math.max(pending, memory) < TIMES_FREE * (limit - forOthers - this.bytes);
  }

  /** Whether those who can wait should add no large messages. */
  get isCrowded(): boolean {
    return this.bytes > CROWDED * this.#memory.limit;
  }
}
