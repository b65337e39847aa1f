/** Counts refused publishes by reason, and tracks whether the store is currently failing. */
import type { Millis } from "../../protocol/units.ts";

export interface RefusalCounts {
  /** The store's disk is full or its database is unreachable. */
  store: number;
  /** The channel limit or a storage limit is reached, or another channel has a conflicting name. */
  limit: number;
  /** The delivered message would exceed NATS's `max_payload`. */
  too_large: number;
  /** The client is not connected, or the channel name is invalid. */
  invalid: number;
  /** Too many publishes are waiting. */
  busy: number;
}

export type RefusalReason = keyof RefusalCounts;

/** Refused clients retry, so this long without a refusal means that the store works or that nobody publishes. */
const PRESENT: Millis = 30_000;

export class RefusedPublishes {
  readonly counts: RefusalCounts = { store: 0, limit: 0, too_large: 0, invalid: 0, busy: 0 };
  #storeText = "";
  #storeAt: Millis = -Infinity;
  #storeBytes = 0;

  /** The space that the last publishes asked for when the store refused them. */
  get storeBytes(): number {
    return this.#storeBytes;
  }

  record(reason: RefusalReason, text: string, now: Millis, bytes = 0): void {
    this.counts[reason]++;
    if (reason !== "store") return;
    this.#storeText = text;
    this.#storeAt = now;
    this.#storeBytes = bytes;
  }

  /** Returns the store's recent error, if any. */
  storeFailure(now: Millis): string | undefined {
    return now - this.#storeAt < PRESENT ? this.#storeText : undefined;
  }
}
