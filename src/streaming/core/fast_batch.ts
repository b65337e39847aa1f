/** The replicated progress of a fast batch. */
import type { Millis, Sequence } from "../../protocol/units.ts";

export interface FastBatch {
  readonly allowsGaps: boolean;
  /** The most messages that the client wants between two acks. */
  readonly flow: number;
  /** The number of messages between two acks at present. */
  readonly window: number;
  /** The batch sequences of the last message and of the last ack. */
  readonly last: number;
  readonly acked: number;
  /** The stream sequence of the last stored message; 0 if there is none. */
  readonly stored: Sequence;
  /** When the last message was proposed (wall time). */
  readonly time: Millis;
}
