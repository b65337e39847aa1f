/** The observer of a subject index, through which consumers learn of added and removed messages. */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Subject } from "./subject.ts";

/** `mayDefer`: the change is part of a batch. Nothing reads the watcher's state until {@link IndexWatcher.flush}. */
export interface IndexWatcher {
  added(sequence: Sequence, subject: ByteRun, mayDefer: boolean): void;
  /** The message is about to be removed. */
  removing(sequence: Sequence, subject: Subject, mayDefer: boolean): void;
  /** All messages of the subject are about to be removed. {@link restored} follows, without calls of {@link removing}. */
  removingSubject?(subject: Subject): void;
  /** As {@link removingSubject}, for all messages. */
  clearing?(size: number): void;
  /** The index changed in a way that was not reported message by message. */
  restored(): void;
  /** A batch of changes has ended. */
  flush?(): void;
}
