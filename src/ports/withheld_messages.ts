/** The messages that streams and MQTT devices did not get, because they were beyond their sender's reach. */
import type { LimitedSender } from "../protocol/provenance.ts";
import type { Millis } from "../protocol/units.ts";

/** The messages of one sender for one recipient, since the start. */
export interface Withheld {
  readonly sender: LimitedSender;
  /** The recipient's account. */
  readonly account: string;
  /** The stream that captures the subject; empty for MQTT devices. */
  readonly recipient: string;
  readonly count: number;
  /** The monotonic time of the last. */
  readonly at: Millis;
}
