/**
 * The STAN publishes of the last seconds, whose acks a failed leader may not have sent. The next leader repeats them,
 * and clients ignore acks that they do not wait for.
 *
 * Each node keeps them in reusable slabs, and allocates nothing per message.
 */
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations/operations.ts";
import { required } from "../../protocol/assert.ts";
import { copyBytes } from "../../protocol/bytes/bytes.ts";
import { type Evictable, EvictableMemory } from "../../protocol/evictable_memory.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Millis } from "../../protocol/units.ts";
import type { KnownPublishes } from "../publish/mod.ts";
import { PublishKeys } from "./publish_keys.ts";
import { Windows } from "../../protocol/failover_windows.ts";

const SLAB_BYTES = 256 * 1024;
const SLAB_MESSAGES = 4096;
/** A new leader copies the slabs, so each counts twice. */
const SLAB_MEMORY = 2 * (SLAB_BYTES + 4 * MARKS * SLAB_MESSAGES);
/** Beyond this many keys, a retried publish may be stored twice. */
const KEYS_MAX = 1_000_000;
/** A new leader adds one further key per this many bytes of the memory limit. Their tables double as they grow. */
const KEY_MEMORY = 512;
/** Beyond this many slabs, 64 MiB, the oldest are dropped. */
const SLABS_MAX = 256;
/** A snapshot includes this many of the newest slabs: 2 MiB. */
const SNAPSHOT_SLABS = 8;
/** The number of slabs that never expire, and the number of recent ones that are kept at a leader change. */
const MIN_SLABS = 8, KEPT_SLABS = 64;

interface Slab {
  readonly bytes: Uint8Array;
  readonly bounds: Int32Array;
  count: number;
  used: number;
  /** The time at which the slab's newest message was applied. */
  newest: Millis;
  /** The slab is not reused before this time. */
  keptUntil: Millis;
}

export class RecentPublishes implements Evictable {
  readonly #memory: EvictableMemory;
  readonly #span: Millis;
  readonly #slabs: Slab[] = [];
  /** The apply time of the newest publish that was dropped. */
  #forgotten: Millis = -Infinity;
  /** The key set that was returned last, while it is still being extended. */
  #openKeys: { readonly keys: PublishKeys; readonly until: Millis; sizeMax: number } | undefined;

  /** `span` is how long publishes are remembered, as far as they fit into `memory`. */
  constructor(span: Millis, memory: EvictableMemory = new EvictableMemory()) {
    this.#memory = memory;
    this.#span = span;
  }

  /** Remembers the guid, reply subject and client of each STAN publish. */
  add(messages: PackedMessages, now: Millis): void {
    const { count, bytes, bounds } = messages;
    if (this.#openKeys !== undefined) this.#extendKeys(messages, now);
    let slab = this.#slabs[this.#slabs.length - 1];
    for (let i = 0; i < count; i++) {
      const from = i * MARKS;
      const start = bounds[from + 1]!;
      const size = bounds[from + 4]! - start;
      if (size > SLAB_BYTES || messageKind(messages, i) !== "stan") continue;
      if (slab === undefined || slab.count === SLAB_MESSAGES || slab.used + size > SLAB_BYTES) {
        slab = this.#nextSlab(now);
      }
      const to = slab.count++ * MARKS;
      slab.bounds[to] = slab.used;
      for (let mark = 1; mark < MARKS; mark++) slab.bounds[to + mark] = slab.used + bounds[from + mark]! - start;
      slab.used = copyBytes(bytes, start, start + size, slab.bytes, slab.used);
      slab.newest = now;
    }
  }

  /** Whether nothing is remembered. */
  isEmpty(now: Millis): boolean {
    return this.#views(now).length === 0;
  }

  /** Returns copies of the remembered publishes, oldest first and without their message fields. */
  all(now: Millis): PackedMessages[] {
    return this.#views(now).map(({ count, bytes, bounds }) => ({
      count,
      bytes: bytes.slice(),
      bounds: bounds.slice(),
    }));
  }

  /** As {@link all}, valid until the next {@link add}. */
  #views(now: Millis): PackedMessages[] {
    return this.#slabs.filter((slab) => this.#isRecent(slab, now)).map(viewOf);
  }

  #isRecent({ count, newest }: Slab, now: Millis): boolean {
    return count > 0 && newest >= now - this.#span;
  }

  /** A leader change is in progress, so the recent publishes may be retried much later. */
  keep(now: Millis): void {
    const recent = this.#slabs.filter((slab) => this.#isRecent(slab, now));
    for (const slab of recent.slice(-KEPT_SLABS)) slab.keptUntil = now + Windows.lateStanPublish;
  }

  /** Returns the newest of {@link all} for a snapshot. The result is valid until the next {@link add}. */
  newest(now: Millis): PackedMessages[] {
    return this.#views(now).slice(-SNAPSHOT_SLABS);
  }

  /**
   * Returns the keys that identify buffered, retried and delayed publishes as already stored. Publishes that are
   * applied during the next {@link #span} are added. A slab that is reused between two steps counts as forgotten.
   */
  *known(now: Millis): Steps<KnownPublishes> {
    const keys = new PublishKeys();
    const open = this.#openKeys = { keys, until: now + this.#span, sizeMax: KEYS_MAX };
    for (const slab of this.#slabs.filter(({ newest }) => newest >= now - Windows.lateStanPublish)) {
      yield keys.add(viewOf(slab));
    }
    open.sizeMax = Math.min(KEYS_MAX, keys.size + this.#memory.limit / KEY_MEMORY);
    return { keys, since: Math.max(this.#forgotten, now - this.#span), until: now + Windows.lateStanPublish };
  }

  #extendKeys(messages: PackedMessages, now: Millis): void {
    const { keys, until, sizeMax } = this.#openKeys!;
    if (now > until || keys.size > sizeMax) this.#openKeys = undefined;
    else keys.add(messages);
  }

  /** Frees the expired slabs, except for a few. */
  maintain(now: Millis): void {
    if (this.#openKeys !== undefined && now > this.#openKeys.until) this.#openKeys = undefined;
    for (let i = 0; i < this.#slabs.length && this.#slabs.length > MIN_SLABS;) {
      const slab = this.#slabs[i]!;
      if (!this.#isReusable(slab, now)) i++;
      else this.#forget(i);
    }
  }

  evictOldest(): void {
    this.#forget(0);
  }

  #forget(index: number): Slab {
    const slab = required(this.#slabs.splice(index, 1)[0], "the slab to forget");
    this.#forgotten = Math.max(this.#forgotten, slab.newest);
    this.#memory.set(this, SLAB_MEMORY * this.#slabs.length);
    return slab;
  }

  #isReusable({ newest, keptUntil }: Slab, now: Millis): boolean {
    return newest < now - this.#span && keptUntil < now;
  }

  /** Returns an empty slab, reusing an expired one if possible. */
  #nextSlab(now: Millis): Slab {
    const { length } = this.#slabs;
    const isReusable = (slab: Slab) => this.#isReusable(slab, now);
    const reusable = length === SLABS_MAX ? 0 : length < MIN_SLABS ? -1 : this.#slabs.findIndex(isReusable);
    let slab = reusable >= 0 ? this.#forget(reusable) : this.#trim();
    if (slab !== undefined) {
      slab.count = slab.used = 0;
      slab.keptUntil = -Infinity;
    } else {
      const bounds = new Int32Array(SLAB_MESSAGES * MARKS);
      slab = { bytes: new Uint8Array(SLAB_BYTES), bounds, count: 0, used: 0, newest: now, keptUntil: -Infinity };
    }
    this.#slabs.push(slab);
    this.#memory.set(this, SLAB_MEMORY * this.#slabs.length);
    return slab;
  }

  /** Returns the oldest slab if it was evicted. */
  #trim(): Slab | undefined {
    const [oldest] = this.#slabs;
    this.#memory.trim();
    return oldest === this.#slabs[0] ? undefined : oldest;
  }
}

function viewOf({ count, bytes, used, bounds }: Slab): PackedMessages {
  return { count, bytes: bytes.subarray(0, used), bounds: bounds.subarray(0, count * MARKS) };
}
