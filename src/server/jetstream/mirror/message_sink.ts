/** What the reader of a mirror or source needs from the stream that stores its messages. */
import type { Sequence } from "../../../protocol/units.ts";
import type { CopiedTime, Micros } from "../../../streaming/mod.ts";
import type { DeliveryInfo } from "./mirror_protocol.ts";
import type { StoredCopies } from "./copy_evidence.ts";

export interface OriginMessage extends DeliveryInfo {
  readonly subject: Uint8Array;
  /** The headers end, and the data begins, at the offset `data`. */
  readonly payload: Uint8Array;
  readonly data: number;
}

/** Where the reader puts messages. */
export interface MessageSink {
  /** The last origin sequence that is durably stored; 0 if there is none. */
  readonly position: Sequence;
  /** The latest origin time of the copied messages; 0 if that is not known. */
  readonly originTime: Micros;
  readonly timeAtPosition: CopiedTime;
  /** The creation time of the stream that the position refers to; 0 if that is not known. */
  readonly originCreated: Micros;
  readonly isMirror: boolean;
  /** Whether {@link restart} has set the position to 0, so that the configured start no longer applies. */
  readonly wasRestarted: boolean;
  /** Returns the copies of these origin sequences that the stream still has; `undefined` if it cannot be read now. */
  findCopies(sequences: readonly Sequence[]): Promise<StoredCopies | undefined>;
  /** Tries to set the position of a source to 0, durably. No message may be waiting. */
  restart(): Promise<void>;
  /** Records the origin's creation time durably. Returns false if that has failed. */
  identify(created: Micros): Promise<boolean>;
  /** The origin has removed this many messages after the position before they were copied. */
  missed(count: number): void;
  /** The copy has continued after `position` without knowing whether the origin was recreated. */
  unverified(position: Sequence): void;
  /** The consumer of an earlier stream of this name was deleted on the origin. */
  replaced(consumer: string): void;
  push(message: OriginMessage): void;
  /** Calls back once all messages pushed so far are stored. */
  whenStored(callback: () => void): void;
}
