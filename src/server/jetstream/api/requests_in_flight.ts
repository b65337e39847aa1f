/** Limits one account's API requests in flight. Clients get backpressure before the memory causes a refusal. */
import { type MemoryBudget, TIMES_FREE } from "../../../protocol/memory_budget.ts";
import type { BufferMemory } from "../../../protocol/memory_buffers.ts";
import { thresholdOf } from "../../../protocol/memory_rule.ts";

/** As on nats-server. */
const IN_FLIGHT_MAX = 10_000;
const REQUEST_BYTES = 900;
/** The accounts share one buffer. */
const OF_ACCOUNT = { minimum: 16 * REQUEST_BYTES, timesFree: TIMES_FREE };
/** Shares of what the memory has room for. Each client that is held back has added one more request. */
const HOLDING = 1 / 4, RESUMING = 1 / 8;

export class RequestsInFlight {
  readonly #memory: BufferMemory;
  #count = 0;
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(budget: MemoryBudget) {
    this.#memory = budget.buffers.requests;
  }

  get count(): number {
    return this.#count;
  }

  get isFull(): boolean {
    return this.#count >= Math.min(IN_FLIGHT_MAX, this.#room);
  }

  /** Returns a promise if the client that has just sent a request must wait with its next one. */
  backpressure(): Promise<void> | undefined {
    return this.#count < HOLDING * this.#room ? undefined : (this.#drained ??= Promise.withResolvers()).promise;
  }

  begin(): void {
    this.#count++;
    this.#memory.add(REQUEST_BYTES);
  }

  end(): void {
    this.#count--;
    this.#memory.add(-REQUEST_BYTES);
    if (this.#drained === undefined || this.#count > RESUMING * this.#room) return;
    this.#drained.resolve();
    this.#drained = undefined;
  }

  get #room(): number {
    const { limit, bytes } = this.#memory;
    return thresholdOf(OF_ACCOUNT, this.#count * REQUEST_BYTES, limit - bytes, limit) / REQUEST_BYTES;
  }
}
