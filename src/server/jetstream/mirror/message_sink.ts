/** What the reader of a mirror or source needs from the stream that stores its messages. */
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import type { CopyProgress, OriginIdentity } from "../../../streaming/mod.ts";
import type { DeliveryInfo } from "./mirror_protocol.ts";
import type { StoredCopies } from "./copy_evidence.ts";

export interface OriginMessage extends DeliveryInfo {
  readonly subject: Uint8Array;
  /** The headers end, and the data begins, at the offset `data`. */
  readonly payload: Uint8Array;
  readonly data: number;
  /** See `StampClocks`. */
  readonly stampClock?: Nanos | undefined;
}

/** Where the reader puts messages. */
export interface MessageSink {
  /** What is durably stored. */
  readonly progress: CopyProgress;
  readonly isMirror: boolean;
  /** Whether its messages can expire. */
  readonly hasLifetimes?: boolean;
  /** Returns the copies of these origin sequences that the stream still has; `undefined` if it cannot be read now. */
  findCopies(sequences: readonly Sequence[]): Promise<StoredCopies | undefined>;
  /** Tries to set the position of a source to 0, durably. No message may be waiting. */
  restart(): Promise<void>;
  /** Records durably which stream the origin is. Returns false if that has failed. */
  identify(found: OriginIdentity): Promise<boolean>;
  /** The origin has removed this many messages after the position before they were copied. */
  missed(count: number): void;
  /**
   * The origin has removed this many messages that may have matched the filter. Unless `isCertain`, a reader before a
   * restart may have passed them.
   */
  unread(count: number, isCertain: boolean): void;
  /** The copy has continued after `position` without knowing whether the origin was recreated. */
  unverified(position: Sequence): void;
  /** The consumer of an earlier stream of this name was deleted on the origin. */
  replaced(consumer: string): void;
  /** Whether the message may wait in memory until it is stored. */
  admits(message: OriginMessage): boolean;
  push(message: OriginMessage): void;
  /** Calls back once all messages pushed so far are stored. */
  whenStored(callback: () => void): void;
}
