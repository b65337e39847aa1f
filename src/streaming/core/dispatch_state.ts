/** The leader-only state of a consumer. It is replaced whenever leadership changes or the consumer is reset. */
import type { Millis, Sequence } from "../../protocol/units.ts";
import { DeadlineHeap } from "./deadline_heap.ts";
import type { KeyOrder } from "./key_order.ts";

export class DispatchState {
  /** How many messages the receivers could take when they were last asked. A hint: no message is reserved for them. */
  demand = 0;
  /**
   * In a group with STAN members: how many of the next new messages the group has left for the JetStream receivers. The
   * members get no new message while it is positive. Invariant: `0 <= quota <= demand`.
   */
  quota = 0;
  /** Pending messages that wait for a receiver to redeliver them to, oldest first. Invariant: a subset of `pending`. */
  readonly redeliveryQueue = new Set<Sequence>();
  /** The deadlines of the pending messages that are not in the redelivery queue. */
  readonly deadlines: DeadlineHeap;
  /** No message below this sequence is pending. */
  pendingFloor: Sequence = 0;
  /** Set if the consumer orders by key, once the leader has found the keys of its pending messages. */
  keys: KeyOrder | undefined;
  /**
   * The messages that reached `max_deliver`, are not acknowledged and are still in the stream. They count in
   * `num_redelivered`. Followers learn them from reports, so they outlive a leader. Invariant on a leader: none of them is
   * pending.
   */
  readonly undeliverable = new Set<Sequence>();
  /** A purge or a rollup has left no message for the consumer up to here. Its info reports no lower position. */
  purgedUpTo: Sequence = 0;
  /** With ack policy `none`: the cursor has moved since it was last recorded. */
  hasUnrecordedCursor = false;
  /** Whether the stored ack state is current, has changed since the last checkpoint tick, or had changed before it. */
  ackState: "stored" | "changed" | "idle" = "stored";
  /**
   * Set if an earlier leader served the consumer: the end of the stream, and the last consumer sequence that this
   * server knew of, when it took over. That leader may have made deliveries beyond the cursor, but only within these
   * bounds.
   */
  takeover: { readonly last: Sequence; readonly delivered: number } | undefined;

  constructor(pending: ReadonlyMap<Sequence, Millis>) {
    this.deadlines = new DeadlineHeap(pending);
  }

  /** Forgets what only a leader knows. It allocates nothing for an idle consumer. */
  reset(): void {
    this.demand =
      this.quota =
      this.pendingFloor =
      this.purgedUpTo =
        0;
    this.keys = this.takeover = undefined;
    this.hasUnrecordedCursor = false;
    this.ackState = "stored";
    this.deadlines.clear();
    if (this.redeliveryQueue.size > 0) this.redeliveryQueue.clear();
  }
}
