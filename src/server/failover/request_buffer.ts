/**
 * The requests that a follower received in the last seconds, in arrival order. Each kind of request has a buffer of its
 * own, so that a flood of publishes evicts no connect. Buffering allocates nothing per request.
 */
import type { Inbound } from "../../ports/message_bus.ts";
import { type Evictable, EvictableMemory } from "../../protocol/evictable_memory.ts";
import type { RequestKey } from "../../protocol/operations/request_keys.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Millis } from "../../protocol/units.ts";

/** Slabs grow with the traffic, because every account has buffers. */
const SLAB_BYTES_MIN = 4 * 1024, SLAB_BYTES = 64 * 1024;
/** A slab has a slot for a request per this many bytes. */
const SLOT_BYTES = 128;
/** The numbers per request: the offsets of an {@link Inbound}. */
const MARKS = 7;
/** What a byte of a slab takes together with its marks, times, keys and tags. */
const MEMORY_PER_BYTE = 1 + (4 * MARKS + 3 * 8) / SLOT_BYTES;

/** Consecutive requests. The garbage collector does not copy typed arrays. */
class Slab<Tag> {
  readonly bytes: Uint8Array;
  readonly marks: Uint32Array;
  readonly times: Float64Array;
  readonly keys: Float64Array;
  readonly tags: Tag[] = [];
  used = 0;

  constructor(length: number) {
    const slots = Math.floor(Math.min(length, SLAB_BYTES) / SLOT_BYTES);
    this.bytes = new Uint8Array(length);
    this.marks = new Uint32Array(slots * MARKS);
    this.times = new Float64Array(slots);
    this.keys = new Float64Array(slots);
  }

  get requests(): Buffered<Tag>[] {
    return this.tags.map((tag, i) => new Buffered(this, i, tag));
  }
}

/** A buffered request. Until it is taken from its buffer, it is valid only in the current turn. */
export class Buffered<Tag> {
  readonly #slab: Slab<Tag>;
  readonly #slot: number;

  constructor(slab: Slab<Tag>, slot: number, readonly tag: Tag) {
    this.#slab = slab;
    this.#slot = slot;
  }

  get at(): Millis {
    return this.#slab.times[this.#slot]!;
  }

  get key(): RequestKey {
    return this.#slab.keys[this.#slot]!;
  }

  get message(): Inbound {
    const { bytes, marks } = this.#slab;
    const at = this.#slot * MARKS;
    return {
      buffer: bytes,
      subjectStart: marks[at]!,
      subjectEnd: marks[at + 1]!,
      replyStart: marks[at + 2]!,
      replyEnd: marks[at + 3]!,
      headersStart: marks[at + 4]!,
      payloadStart: marks[at + 5]!,
      payloadEnd: marks[at + 6]!,
      noResponders: false,
    };
  }
}

/** `Tag` is what the owner remembers about a request beside its bytes. */
export class RequestBuffer<Tag> implements Evictable {
  readonly #memory: EvictableMemory;
  readonly #maxAge: Millis;
  readonly maxBytes: number;
  #slabs: Slab<Tag>[] = [];
  #bytes = 0;

  /** Beyond either limit, or that of `memory`, the oldest requests are dropped. */
  constructor(maxAge: Millis, maxBytes: number, memory: EvictableMemory = new EvictableMemory()) {
    this.#memory = memory;
    this.#maxAge = maxAge;
    this.maxBytes = maxBytes;
  }

  get isEmpty(): boolean {
    return this.#slabs.length === 0;
  }

  /** Copies the message. Unless `withSubject`, its subject reads as empty. */
  keep(message: Inbound, tag: Tag, now: Millis, key: RequestKey = 0, withSubject = true): void {
    const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    const hasReply = replyEnd > replyStart;
    // Only a few digits lie between the parts, so one copy is cheaper than three.
    const start = withSubject ? subjectStart : hasReply ? replyStart : headersStart;
    const slab = this.#slabFor(payloadEnd - start, now);
    const { marks, tags, used } = slab;
    const shift = used - start;
    slab.bytes.set(buffer.subarray(start, payloadEnd), used);
    slab.used = shift + payloadEnd;
    const at = tags.length * MARKS;
    slab.keys[tags.length] = key;
    slab.times[tags.length] = now;
    tags.push(tag);
    marks[at] = used;
    marks[at + 1] = withSubject ? shift + subjectEnd : used;
    marks[at + 2] = hasReply ? shift + replyStart : used;
    marks[at + 3] = hasReply ? shift + replyEnd : used;
    marks[at + 4] = shift + headersStart;
    marks[at + 5] = shift + payloadStart;
    marks[at + 6] = slab.used;
  }

  /** Keeps a request that is parsed already, and holds about `bytes`. It has no message. */
  keepParsed(tag: Tag, now: Millis, bytes: number): void {
    const slab = this.#slabFor(bytes, now);
    slab.times[slab.tags.length] = now;
    slab.tags.push(tag);
    slab.used += bytes;
  }

  /** Returns the requests that arrived at `since` or later. */
  peek(since: Millis): Buffered<Tag>[] {
    return this.#slabs.flatMap((slab) => newestOf(slab) < since ? [] : slab.requests.filter(({ at }) => at >= since));
  }

  /** As {@link peek}, and empties the buffer. */
  take(since: Millis): Buffered<Tag>[] {
    const requests = this.peek(since);
    this.clear();
    return requests;
  }

  /** Drops the slabs in which every request `isDecided`, so that a later {@link take} has little to do. */
  *dropDecided(isDecided: (request: Buffered<Tag>) => boolean): Steps {
    for (const slab of [...this.#slabs]) {
      const at = this.#slabs.indexOf(slab);
      if (at >= 0 && slab.requests.every(isDecided)) {
        this.#slabs.splice(at, 1);
        this.#count(-slab.bytes.length);
      }
      yield;
    }
  }

  /** Frees expired slabs while no requests arrive. */
  maintain(now: Millis): void {
    this.#evict(now);
  }

  clear(): void {
    this.#slabs = [];
    this.#count(-this.#bytes);
  }

  evictOldest(): void {
    this.#count(-(this.#slabs.shift()?.bytes.length ?? 0));
  }

  #count(change: number): void {
    this.#bytes += change;
    this.#memory.set(this, Math.ceil(MEMORY_PER_BYTE * this.#bytes));
  }

  /** Returns the slab to write to. Starting a new slab drops or reuses old ones. */
  #slabFor(length: number, now: Millis): Slab<Tag> {
    const last = this.#slabs[this.#slabs.length - 1];
    if (last !== undefined && last.used + length <= last.bytes.length && last.tags.length < last.times.length) {
      return last;
    }
    const reusable = this.#evict(now);
    const wanted = Math.max(length, Math.min(Math.max(SLAB_BYTES_MIN, this.#bytes), SLAB_BYTES));
    const slab = reusable !== undefined && length <= SLAB_BYTES ? reusable : new Slab<Tag>(wanted);
    slab.used = slab.tags.length = 0;
    this.#slabs.push(slab);
    this.#count(slab.bytes.length);
    return slab;
  }

  /** Drops the slabs that are too old or exceed a limit. Returns one that can be reused. */
  #evict(now: Millis): Slab<Tag> | undefined {
    const [oldest] = this.#slabs;
    for (let slab = this.#slabs[0]; slab !== undefined; slab = this.#slabs[0]) {
      if (newestOf(slab) >= now - this.#maxAge && this.#bytes <= this.maxBytes) break;
      this.evictOldest();
    }
    this.#memory.trim();
    return oldest !== this.#slabs[0] && oldest?.bytes.length === SLAB_BYTES ? oldest : undefined;
  }
}

function newestOf({ times, tags }: Slab<unknown>): Millis {
  return times[tags.length - 1]!;
}
