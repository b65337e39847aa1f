/** Limits the memory of the deliveries of all accounts. It is a buffer, so it shrinks as the budget fills, and refuses nothing. */
import type { Clock } from "../../ports/clock.ts";
import { TurnQueue } from "../../ports/time_slices.ts";
import type { MemoryBudget } from "../../protocol/memory_budget.ts";
import type { BufferMemory } from "../../protocol/memory_buffers.ts";

/** What the broker and the node keep for an unacknowledged delivery. */
const DELIVERY_BYTES = 256;
/** Every connection may have this many in flight, so that clients that send no acks stop no others. */
const WINDOW_MIN = 4;
const READS_PER_TURN = 64;

export class DeliveryMemory {
  /** Queues read in turns, so that requests and garbage collection go on while many of them drain. */
  readonly reads: TurnQueue;
  readonly #memory: BufferMemory;

  constructor(budget: MemoryBudget, clock: Clock) {
    this.reads = new TurnQueue(clock, READS_PER_TURN);
    this.#memory = budget.buffers.mqttDeliveries;
  }

  /** In bytes. */
  get limit(): number {
    return this.#memory.limit;
  }

  /** How many deliveries a connection may have in flight now: as many as are still free. */
  get window(): number {
    return Math.max(WINDOW_MIN, (this.limit - this.#memory.bytes) / DELIVERY_BYTES);
  }

  /** Counts deliveries that have begun, or, if `count` is negative, ended. */
  hold(count: number): void {
    this.#memory.add(count * DELIVERY_BYTES);
  }
}
