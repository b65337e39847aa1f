/**
 * Ids by hash, with linear probing. A large table is split into shards by the top bits of the hash, and each shard grows
 * on its own, so no insertion rehashes more than a small part of the ids.
 */

const SMALLEST = 32;
/** A single shard is split instead of growing beyond this many slots. */
const SINGLE_MAX = 32_768;
/** A shard is halved when fewer of its slots than this share are in use. */
const SPARSE = 1 / 16;
const SHARDS = 256;
const SHARD_SHIFT = 24;

export class HashSlots {
  /** Invariant: each length is a power of two, and at least a third of a shard's slots are 0. */
  #shards: Uint32Array[];
  #counts: number[];
  readonly #hashOf: (id: number) => number;

  /** `expected`: the number of ids that are about to be added. */
  constructor(hashOf: (id: number) => number, expected = 0) {
    this.#hashOf = hashOf;
    this.#shards = shardsFor(expected);
    this.#counts = this.#shards.map(() => 0);
  }

  /** Returns the slots in which a search for the hash starts at `hash & length - 1`, and ends at the first 0. */
  of(hash: number): Uint32Array {
    return this.#shards[this.#shardOf(hash)]!;
  }

  add(id: number, hash: number): void {
    const shard = this.#shardOf(hash);
    const slots = this.#shards[shard]!;
    insert(slots, id, hash);
    // The shards fill evenly, so they need different loads to grow at different times.
    const load = this.#shards.length === 1 ? 1 / 2 : (1 + shard / SHARDS) / 3;
    if (++this.#counts[shard]! <= load * slots.length) return;
    if (this.#shards.length === 1 && slots.length >= SINGLE_MAX) return this.#split(slots);
    this.#copy(slots, this.#shards[shard] = new Uint32Array(2 * slots.length));
  }

  /** Clears the id's slot, and shifts back the entries that had probed past it. */
  delete(id: number, hash: number): void {
    const shard = this.#shardOf(hash);
    const slots = this.#shards[shard]!;
    const mask = slots.length - 1;
    let gap = hash & mask;
    while (slots[gap] !== id) gap = gap + 1 & mask;
    for (let slot = gap + 1 & mask; slots[slot] !== 0; slot = slot + 1 & mask) {
      const wanted = this.#hashOf(slots[slot]!) & mask;
      if ((slot - wanted & mask) < (slot - gap & mask)) continue;
      slots[gap] = slots[slot]!;
      gap = slot;
    }
    slots[gap] = 0;
    if (--this.#counts[shard]! >= SPARSE * slots.length || slots.length === SMALLEST) return;
    this.#copy(slots, this.#shards[shard] = new Uint32Array(slots.length / 2));
  }

  /** Returns all ids in a single shard. */
  merged(): Uint32Array {
    const all = new Uint32Array(lengthFor(this.#counts.reduce((sum, count) => sum + count)));
    for (const slots of this.#shards) this.#copy(slots, all);
    return all;
  }

  #shardOf(hash: number): number {
    return hash >>> SHARD_SHIFT & this.#shards.length - 1;
  }

  #split(slots: Uint32Array): void {
    this.#shards = shardsFor(slots.length);
    this.#counts = this.#shards.map(() => 0);
    for (const id of slots) if (id !== 0) this.add(id, this.#hashOf(id));
  }

  #copy(from: Uint32Array, to: Uint32Array): void {
    for (let slot = 0; slot < from.length; slot++) {
      const id = from[slot]!;
      if (id !== 0) insert(to, id, this.#hashOf(id));
    }
  }
}

function shardsFor(count: number): Uint32Array[] {
  const shards = lengthFor(count) <= SINGLE_MAX ? 1 : SHARDS;
  return Array.from({ length: shards }, () => new Uint32Array(lengthFor(count / shards)));
}

function lengthFor(count: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(SMALLEST, 2 * count)));
}

function insert(slots: Uint32Array, id: number, hash: number): void {
  const mask = slots.length - 1;
  let slot = hash & mask;
  while (slots[slot] !== 0) slot = slot + 1 & mask;
  slots[slot] = id;
}
