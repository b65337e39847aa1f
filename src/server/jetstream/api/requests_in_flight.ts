/** Limits one account's API requests in flight. Clients get backpressure before the memory causes a refusal. */
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";

/** As on nats-server. */
const IN_FLIGHT_MAX = 10_000;
const REQUEST_BYTES = 900;
/** Shares of what the memory has room for. Each client that is held back has added one more request. */
const HOLDING = 1 / 4, RESUMING = 1 / 8;

export class RequestsInFlight {
  readonly #budget: Pick<MemoryBudget, "workBytes"> | undefined;
  #count = 0;
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(budget: Pick<MemoryBudget, "workBytes"> | undefined) {
    this.#budget = budget;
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
  }

  end(): void {
    this.#count--;
    if (this.#drained === undefined || this.#count > RESUMING * this.#room) return;
    this.#drained.resolve();
    this.#drained = undefined;
  }

  get #room(): number {
    return (this.#budget?.workBytes ?? Infinity) / REQUEST_BYTES;
  }
}
