/** A hash table from request keys to signed counts with deadlines. It allocates nothing per key; a count of 0 is absent. */
import type { RequestKey } from "../../protocol/operations/request_keys.ts";
import type { Millis } from "../../protocol/units.ts";

const MIN_SLOTS = 256;
/** The fields of a slot. */
const KEY = 0, COUNT = 1, DEADLINE = 2, FIELDS = 3;

export class KeyCounts {
  /** Open addressing with linear probing. The number of slots is a power of two, and at most half are used. */
  #slots = new Float64Array(MIN_SLOTS * FIELDS);
  #mask = MIN_SLOTS - 1;
  #size = 0;
  /** No entry has an earlier deadline. */
  #earliest: Millis = Infinity;

  get size(): number {
    return this.#size;
  }

  count(key: RequestKey): number {
    return this.#slots[this.#find(key) * FIELDS + COUNT]!;
  }

  /** Meaningful only while the count is not 0. */
  deadline(key: RequestKey): Millis {
    return this.#slots[this.#find(key) * FIELDS + DEADLINE]!;
  }

  set(key: RequestKey, count: number, deadline: Millis): void {
    const slot = this.#find(key);
    const slots = this.#slots;
    const at = slot * FIELDS;
    const isPresent = slots[at + COUNT] !== 0;
    if (count === 0) return isPresent ? this.#remove(slot) : undefined;
    slots[at + KEY] = key;
    slots[at + COUNT] = count;
    slots[at + DEADLINE] = deadline;
    if (deadline < this.#earliest) this.#earliest = deadline;
    if (!isPresent && 2 * ++this.#size > this.#mask) this.#resize(2 * (this.#mask + 1));
  }

  /** Scans the table only if a deadline may have passed. */
  removeExpired(now: Millis): void {
    if (now < this.#earliest) return this.#shrink();
    let earliest = Infinity;
    this.removeWhere((_key, _count, deadline) => {
      if (deadline > now && deadline < earliest) earliest = deadline;
      return deadline <= now;
    });
    this.#earliest = earliest;
  }

  removeWhere(matches: (key: RequestKey, count: number, deadline: Millis) => boolean): void {
    const slots = this.#slots;
    for (let slot = 0; slot <= this.#mask && this.#size > 0; slot++) {
      const at = slot * FIELDS;
      // A removal may move another entry into this slot.
      while (slots[at + COUNT] !== 0 && matches(slots[at + KEY]!, slots[at + COUNT]!, slots[at + DEADLINE]!)) {
        this.#remove(slot);
      }
    }
    this.#shrink();
  }

  clear(): void {
    this.#slots = new Float64Array(MIN_SLOTS * FIELDS);
    this.#mask = MIN_SLOTS - 1;
    this.#size = 0;
  }

  /** Returns the slot that holds `key`, or the free slot where it belongs. */
  #find(key: RequestKey): number {
    const slots = this.#slots;
    let slot = key >>> 2 & this.#mask;
    while (slots[slot * FIELDS + COUNT] !== 0 && slots[slot * FIELDS + KEY] !== key) slot = slot + 1 & this.#mask;
    return slot;
  }

  /** Shifts later entries of the probe sequence back, so that no tombstone is needed. */
  #remove(slot: number): void {
    const slots = this.#slots;
    const mask = this.#mask;
    let free = slot;
    for (let next = slot + 1 & mask; slots[next * FIELDS + COUNT] !== 0; next = next + 1 & mask) {
      const home = slots[next * FIELDS + KEY]! >>> 2 & mask;
      if ((next - home & mask) < (next - free & mask)) continue;
      for (let field = 0; field < FIELDS; field++) slots[free * FIELDS + field] = slots[next * FIELDS + field]!;
      free = next;
    }
    slots[free * FIELDS + COUNT] = 0;
    this.#size--;
  }

  #shrink(): void {
    const length = this.#mask + 1;
    if (length > MIN_SLOTS && 16 * this.#size < length) this.#resize(length / 2);
  }

  #resize(length: number): void {
    const old = this.#slots;
    const slots = this.#slots = new Float64Array(length * FIELDS);
    this.#mask = length - 1;
    for (let at = 0; at < old.length; at += FIELDS) {
      if (old[at + COUNT] === 0) continue;
      const to = this.#find(old[at + KEY]!) * FIELDS;
      for (let field = 0; field < FIELDS; field++) slots[to + field] = old[at + field]!;
    }
  }
}
