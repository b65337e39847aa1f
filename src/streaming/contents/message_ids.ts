/**
 * The message ids that a stream keeps for deduplication. Eviction depends only on replicated times and counts, so all
 * replicas detect the same duplicates.
 */
import type { Millis, Sequence } from "../../protocol/units.ts";

/** Beyond this many ids, the oldest are evicted. */
export const IDS_MAX = 1_000_000;

export interface StoredId {
  readonly id: string;
  readonly sequence: Sequence;
  /** Wall time. */
  readonly time: Millis;
}

export class MessageIds {
  /** Oldest first. */
  readonly #stored = new Map<string, StoredId>();
  /** The newest message that had an id, even if it is outside the duplicate window. */
  newest: Pick<StoredId, "id" | "sequence"> = { id: "", sequence: 0 };

  /** When the newest id was added (wall time). */
  newestTime: Millis = 0;

  get size(): number {
    return this.#stored.size;
  }

  /** Returns the sequence of the message with this id, or `undefined` if the id is unknown. */
  find(id: string): Sequence | undefined {
    return this.#stored.get(id)?.sequence;
  }

  /** Returns the id of the stream's last message, whose sequence is `last`; empty if it has none. */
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

  /** Evicts the ids that are older than `oldest`. */
  forgetBefore(oldest: Millis): void {
    for (const { id, time } of this.#stored.values()) {
      if (time >= oldest) return;
      this.#stored.delete(id);
    }
  }

  /** Iterates oldest first. */
  [Symbol.iterator](): IterableIterator<StoredId> {
    return this.#stored.values();
  }
}
