/**
 * A nats-server with two leaf connections to this cluster sends each delivery over both. It also executes each request
 * twice, so a second ephemeral consumer delivers to the same inbox.
 */
import type { OriginConsumer } from "./mirror_protocol.ts";

/** A second arrival that is further behind counts as a lost delivery, and the session ends. */
const AWAITED_MAX = 10_000;

export class DoubledDeliveries {
  readonly #consumer: Pick<OriginConsumer, "name" | "isDurable">;
  readonly #discard: (consumer: string) => void;
  /** The ack subjects that have arrived once. Each has the sequences of its delivery and the time of its message. */
  readonly #awaited = new Set<string>();
  #discarded: string | undefined;

  /** `discard` deletes another consumer than the session's own. */
  constructor(consumer: Pick<OriginConsumer, "name" | "isDurable">, discard: (consumer: string) => void) {
    this.#consumer = consumer;
    this.#discard = discard;
  }

  isSurplus(ackSubject: string, consumer: string): boolean {
    if (!this.#consumer.isDurable && consumer !== this.#consumer.name) {
      if (this.#discarded !== consumer) this.#discard(this.#discarded = consumer);
      return true;
    }
    if (this.#awaited.delete(ackSubject)) return true;
    if (this.#awaited.size === AWAITED_MAX) this.#awaited.clear();
    this.#awaited.add(ackSubject);
    return false;
  }
}
