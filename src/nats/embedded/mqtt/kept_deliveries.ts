/** The copies of unacknowledged deliveries that `ack_wait` repeats. All connections share one limit, and equal payloads. */
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import type { BufferMemory } from "../../../protocol/memory_buffers.ts";
import { type Delivery, NOTHING } from "../../../protocol/mqtt/mod.ts";
import { type SharedPayload, SharedPayloads } from "../output/mod.ts";

/** Without its subject and its payload. */
const DELIVERY_BYTES = 512;

export interface KeptDelivery {
  readonly delivery: Delivery;
  readonly payload: SharedPayload;
}

export class KeptDeliveries {
  readonly #memory: BufferMemory;
  readonly #payloads = new SharedPayloads();
  #bytes = 0;

  constructor(budget: MemoryBudget) {
    this.#memory = budget.buffers.mqttRepeats;
  }

  /** Returns `undefined` at the limit. The caller must {@link release} any other result. */
  keep(delivery: Delivery): KeptDelivery | undefined {
    if (this.#memory.bytes >= this.#memory.limit) return undefined;
    const payload = this.#payloads.hold(delivery.message.payload);
    // MQTT 3 has no properties, and a view of them would keep the whole read alive.
    const message = { ...delivery.message, payload: payload.bytes, properties: NOTHING };
    this.#count(DELIVERY_BYTES + message.subject.length);
    return { delivery: { ...delivery, message, isDuplicate: true }, payload };
  }

  release({ delivery, payload }: KeptDelivery): void {
    this.#payloads.release(payload);
    this.#count(-DELIVERY_BYTES - delivery.message.subject.length);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#memory.add(this.#bytes + this.#payloads.bytes - this.#memory.bytes);
  }
}
