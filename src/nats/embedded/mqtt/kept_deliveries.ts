/** The copies of unacknowledged deliveries that `ack_wait` repeats. All connections share one limit, and equal payloads. */
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import { type Delivery, NOTHING } from "../../../protocol/mqtt/mod.ts";
import { type SharedPayload, SharedPayloads } from "../output/mod.ts";

/** Without its subject and its payload. */
const DELIVERY_BYTES = 512;

export interface KeptDelivery {
  readonly delivery: Delivery;
  readonly payload: SharedPayload;
}

export class KeptDeliveries {
  readonly #budget: Pick<MemoryBudget, "workBytes">;
  readonly #payloads = new SharedPayloads();
  #bytes = 0;

  constructor(budget: Pick<MemoryBudget, "workBytes">) {
    this.#budget = budget;
  }

  /** Returns `undefined` at the limit. The caller must {@link release} any other result. */
  keep(delivery: Delivery): KeptDelivery | undefined {
    if (this.#bytes + this.#payloads.bytes >= this.#budget.workBytes) return undefined;
    const payload = this.#payloads.hold(delivery.message.payload);
    // MQTT 3 has no properties, and a view of them would keep the whole read alive.
    const message = { ...delivery.message, payload: payload.bytes, properties: NOTHING };
    this.#bytes += DELIVERY_BYTES + message.subject.length;
    return { delivery: { ...delivery, message, isDuplicate: true }, payload };
  }

  release({ delivery, payload }: KeptDelivery): void {
    this.#bytes -= DELIVERY_BYTES + delivery.message.subject.length;
    this.#payloads.release(payload);
  }
}
