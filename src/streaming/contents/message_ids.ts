/**
 * Ids that publishers gave to a stream's messages, for as long as a repetition is to be known. What is forgotten depends on
 * agreed times and numbers alone, so that all replicas judge alike.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** With more than these the oldest are forgotten. */
export const IDS_MAX = 1_000_000;

export interface StoredId {
  readonly id: string;
  readonly sequence: Sequence;
  /** Wall time. */
  readonly time: Millis;
}

export class MessageIds {
  /** In the order of their times. */
  readonly #stored = new Map<string, StoredId>();
  /** The newest message that was given an id, however long ago. */
  newest: Pick<StoredId, "id" | "sequence"> = { id: "", sequence: 0 };

  /** When the newest id was added (wall time). */
  newestTime: Millis = 0;

  get size(): number {
    return this.#stored.size;
  }

  /** Under which sequence the message of this id was stored; `undefined`: nobody knows. */
  find(id: string): Sequence | undefined {
    return this.#stored.get(id)?.sequence;
  }

  /** The id of the stream's last message, whose sequence is given; empty when it has none. */
  lastId(last: Sequence): string {
    return this.newest.sequence === last ? this.newest.id : "";
  }

  add(stored: StoredId): void {
    this.newest = stored;
    this.newestTime = stored.time;
    this.#stored.set(stored.id, stored);
    if (this.#stored.size > IDS_MAX) this.#stored.delete(this.#stored.keys().next().value!);
  }

  remove(id: string): void {
    this.#stored.delete(id);
  }

  /** Forgets what is older than `oldest`. */
  forgetBefore(oldest: Millis): void {
    for (const { id, time } of this.#stored.values()) {
      if (time >= oldest) return;
      this.#stored.delete(id);
    }
  }

  /** All of them, the oldest first. */
  [Symbol.iterator](): IterableIterator<StoredId> {
    return this.#stored.values();
  }
}
