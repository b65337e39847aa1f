/**
 * What the log says about the acks of a consumer of an interest stream or a work queue. Only operations change it, so it
 * is the same on every replica, unlike the cursor and the pending messages.
 */
import type { Sequence } from "../../protocol/units.ts";
import { RecordedSet } from "./recorded_set.ts";

export class CommittedAcks {
  /** The consumer's messages up to {@link upTo} that it has not acknowledged. */
  readonly unacknowledged = new RecordedSet();
  /** The messages that have reached the consumer's `max_deliver` and have not been acknowledged since. */
  readonly exhausted = new RecordedSet();

  /**
   * `upTo` is the highest acknowledged message, or else the position at which the consumer began. A work queue records
   * only the acks of messages that another consumer still needs, and no exhausted messages.
   */
  constructor(public upTo: Sequence) {}

  /** Whether the consumer has acknowledged the message, or began after it. */
  covers(sequence: Sequence): boolean {
    return sequence <= this.upTo && !this.unacknowledged.has(sequence);
  }
}
