/**
 * Keeps the records of an indexed stream's messages in the store while a backup reads them, although acks, limits or newer
 * revisions remove them from the stream. A pin is local and changes no state. Purges and erasure ignore it.
 */
import type { MessageLog } from "../../../ports/store.ts";
import type { Sequence } from "../../../protocol/units.ts";

/** A pinned store may grow by its own size, or by this much if that is more. */
const GROWTH_MIN = 128 * 1024 * 1024;

export interface StorePin {
  /** The records from this sequence on are needed. The reader raises it. */
  from: Sequence;
  /** Whether the pin has kept every record that it could so far. */
  readonly isHeld: boolean;
  release(): void;
}

type PinnedLog = Pick<MessageLog, "bytes">;

interface Pin extends StorePin {
  isHeld: boolean;
  readonly has: (sequence: Sequence) => boolean;
  readonly bytesMax: number;
}

export class StorePins {
  readonly #pins = new Map<PinnedLog, Set<Pin>>();
  #waiters = new Set<() => void>();
  /** The number of batches of publishes so far. A backup is throttled only while it grows. */
  batches = 0;

  /** `has` selects the records. `onRelease` must repeat the trim that the pin has limited. */
  pin(log: PinnedLog, from: Sequence, has: Pin["has"], onRelease: () => void): StorePin {
    const pins = this.#pins.get(log) ?? new Set();
    const pin: Pin = {
      ...{ from, has, isHeld: true, bytesMax: log.bytes + Math.max(log.bytes, GROWTH_MIN) },
      release: () => {
        if (!pins.delete(pin)) return;
        pin.isHeld = false;
        if (pins.size === 0) this.#pins.delete(log);
        onRelease();
      },
    };
    this.#pins.set(log, pins.add(pin));
    return pin;
  }

  /** Gives up the log's pins, because the disk needs their space. */
  releaseAll(log: PinnedLog): void {
    for (const pin of [...this.#pins.get(log) ?? []]) pin.release();
  }

  /** Returns how far the store may be trimmed towards `first`. A durable trim is never limited. */
  limit(log: PinnedLog, first: Sequence, durably: boolean): Sequence {
    if (this.#pins.size === 0) return first;
    let limit = first;
    for (const pin of this.#pins.get(log) ?? []) {
      if (pin.from < first && (durably || log.bytes > pin.bytesMax)) pin.isHeld = false;
      if (pin.isHeld) limit = Math.min(limit, pin.from);
    }
    return limit;
  }

  /** Whether compaction must keep a record. */
  needs(log: PinnedLog, sequence: Sequence): boolean {
    if (this.#pins.size === 0) return false;
    for (const pin of this.#pins.get(log) ?? []) {
      if (pin.isHeld && sequence >= pin.from && pin.has(sequence)) return true;
    }
    return false;
  }

  /** Calls back after each batch of publishes, when none is staged. Returns a function that cancels that. */
  afterPublishes(callback: () => void): () => void {
    this.#waiters.add(callback);
    return () => void this.#waiters.delete(callback);
  }

  /** A batch of publishes was applied. */
  published(): void {
    this.batches++;
    if (this.#waiters.size > 0) { for (const callback of this.#waiters) callback(); }
  }
}
