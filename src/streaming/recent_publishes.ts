/**
 * Whom to acknowledge again after a fail-over: the publishes applied in the last seconds, whose acks may have died with
 * an earlier leader. Clients ignore acks that they do not wait for.
 *
 * Kept by each node for itself, in slabs that are filled one after the other and reused: nothing is made per message.
 */
import { MARKS, type PackedMessages } from "../protocol/operations.ts";
import { copyBytes } from "../protocol/bytes.ts";
import type { Millis } from "../protocol/units.ts";
import { isStanPublish, PublishKeys } from "./publish_keys.ts";

const SLAB_BYTES = 256 * 1024;
const SLAB_MESSAGES = 4096;
/** More are not told apart: publishers that ask again may then be stored twice, as before. */
const KEYS_MAX = 1_000_000;
/** With more than these the oldest are forgotten: 64 MiB. */
const SLABS_MAX = 256;
/** So many slabs go into a snapshot, the newest: 2 MiB. */
const SNAPSHOT_SLABS = 8;
/**
 * A host that stood still or was cut off may yet send what its clients published before, until others give up its
 * connections: those NATS servers ask for a sign of life a few times, minutes apart.
 */
const LATE_SPAN: Millis = 10 * 60_000;
/** So many slabs are kept for that in any case, and so many of those that are recent at a change of leader. */
const MIN_SLABS = 8, KEPT_SLABS = 64;

interface Slab {
  readonly bytes: Uint8Array;
  readonly bounds: Int32Array;
  count: number;
  used: number;
  /** When the newest message in it was applied. */
  newest: Millis;
  /** It is not used again before, however old. */
  keptUntil: Millis;
}

/**
 * Which publishes were applied lately, of those whose publishers wait for an acknowledgement. What is applied from now on
 * joins them.
 */
export interface KnownPublishes {
  readonly keys: Pick<PublishKeys, "has">;
  /** Everything applied after this moment is among them. */
  readonly since: Millis;
  /** Nobody asks for any of them later. */
  readonly until: Millis;
}

export class RecentPublishes {
  readonly #span: Millis;
  readonly #slabs: Slab[] = [];
  /** When the newest of those forgotten for lack of room was applied. */
  #forgotten: Millis = -Infinity;
  /** The keys that were told last, while they are added to. */
  #told: { readonly keys: PublishKeys; readonly until: Millis } | undefined;

  /** `span`: how long publishes are remembered; 0 remembers none. */
  constructor(span: Millis) {
    this.#span = span;
  }

  /** Remembers the guid, reply subject and client of each STAN publish. */
  add({ count, bytes, bounds }: PackedMessages, now: Millis): void {
    if (this.#span <= 0) return;
    if (this.#told !== undefined) this.#tell({ count, bytes, bounds }, now);
    let slab = this.#slabs[this.#slabs.length - 1];
    for (let i = 0; i < count; i++) {
      const from = i * MARKS;
      const start = bounds[from + 1]!;
      const size = bounds[from + 4]! - start;
      if (size > SLAB_BYTES || !isStanPublish(bounds, from)) continue;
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

  /** What is still remembered, oldest first; the messages' fields are left out. */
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

  /** Another leader is coming: what was applied lately may be asked for again much later. */
  keep(now: Millis): void {
    const recent = this.#slabs.filter((slab) => this.#isRecent(slab, now));
    for (const slab of recent.slice(-KEPT_SLABS)) slab.keptUntil = now + LATE_SPAN;
  }

  /**
   * What a snapshot takes along for a node that did not apply it: the newest of {@link all}. Valid until the next
   * {@link add}.
   */
  newest(now: Millis): PackedMessages[] {
    return this.#views(now).slice(-SNAPSHOT_SLABS);
  }

  /**
   * For telling which requests were stored already: those that were held back, those that are made again, and those that
   * were on their way for long. For {@link #span} what is applied joins them.
   */
  known(now: Millis): KnownPublishes {
    const keys = new PublishKeys();
    for (const slab of this.#slabs) if (slab.newest >= now - LATE_SPAN) keys.add(viewOf(slab));
    this.#told = { keys, until: now + this.#span };
    return { keys, since: Math.max(this.#forgotten, now - this.#span), until: now + LATE_SPAN };
  }

  #tell(messages: PackedMessages, now: Millis): void {
    const { keys, until } = this.#told!;
    if (now > until || keys.size > KEYS_MAX) this.#told = undefined;
    else keys.add(messages);
  }

  /** Gives the room back of what is out of date, a few slabs apart. */
  maintain(now: Millis): void {
    if (this.#told !== undefined && now > this.#told.until) this.#told = undefined;
    for (let i = 0; i < this.#slabs.length && this.#slabs.length > MIN_SLABS;) {
      const slab = this.#slabs[i]!;
      if (!this.#isReusable(slab, now)) i++;
      else {
        this.#forgotten = Math.max(this.#forgotten, slab.newest);
        this.#slabs.splice(i, 1);
      }
    }
  }

  #isReusable({ newest, keptUntil }: Slab, now: Millis): boolean {
    return newest < now - this.#span && keptUntil < now;
  }

  /** An empty slab: one that is out of date, else a new one. */
  #nextSlab(now: Millis): Slab {
    const { length } = this.#slabs;
    const isReusable = (slab: Slab) => this.#isReusable(slab, now);
    const spare = length === SLABS_MAX ? 0 : length < MIN_SLABS ? -1 : this.#slabs.findIndex(isReusable);
    let slab: Slab;
    if (spare >= 0) {
      [slab] = this.#slabs.splice(spare, 1) as [Slab];
      this.#forgotten = Math.max(this.#forgotten, slab.newest);
      slab.count = slab.used = 0;
      slab.keptUntil = -Infinity;
    } else {
      const bounds = new Int32Array(SLAB_MESSAGES * MARKS);
      slab = { bytes: new Uint8Array(SLAB_BYTES), bounds, count: 0, used: 0, newest: now, keptUntil: -Infinity };
    }
    this.#slabs.push(slab);
    return slab;
  }
}

function viewOf({ count, bytes, used, bounds }: Slab): PackedMessages {
  return { count, bytes: bytes.subarray(0, used), bounds: bounds.subarray(0, count * MARKS) };
}
