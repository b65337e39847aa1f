/** The observer of a subject index, through which consumers learn of added and removed messages. */
import type { ByteRun } from "../../protocol/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Subject } from "./subject.ts";

export interface IndexWatcher {
  added(sequence: Sequence, subject: ByteRun): void;
  /** The number of consumers that it notifies. */
  readonly size?: number;
  /** Returns the number of messages that {@link restored} checks one by one. */
  countTracked?(): number;
  /** All messages of the subject are about to be removed. {@link restored} follows, without calls of {@link removing}. */
  removingSubject?(subject: Subject): void;
  /**
   * The message is about to be removed. A watcher that returns the number of consumers that this concerns may get
   * {@link restored} in place of the further calls for a large removal.
   */
  removing(sequence: Sequence, subject: Subject): number | void;
  /** The index changed in a way that was not reported message by message. */
  restored(): void;
}
