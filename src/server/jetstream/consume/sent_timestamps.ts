/**
 * The timestamps of a consumer's pending messages. Ack subjects do not name the domain, so a stream and a consumer with
 * the same names beyond a leaf connection use the same subjects. The timestamp in an ack tells whose message it covers.
 */
import type { Nanos, Sequence } from "../../../protocol/units.ts";

/** Entries of messages that are no longer pending are tolerated up to this number beyond the pending ones. */
const STALE_MAX = 1_024;

export class SentTimestamps {
  readonly #timestamps = new Map<Sequence, Nanos>();

  add(sequence: Sequence, timestamp: Nanos, pending: ReadonlyMap<Sequence, unknown>): void {
    if (this.#timestamps.size > 2 * pending.size + STALE_MAX) {
      for (const each of this.#timestamps.keys()) if (!pending.has(each)) this.#timestamps.delete(each);
    }
    this.#timestamps.set(sequence, timestamp);
  }

  /** `undefined` if this leader has not sent the message, or has forgotten it since its ack. */
  get(sequence: Sequence): Nanos | undefined {
    return this.#timestamps.get(sequence);
  }
}
