/** The publishes that a follower received in the last seconds. When it becomes leader, it replays the undecided ones. */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import type { RequestKey } from "../../protocol/request_keys.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import type { KnownPublishes, Machine } from "../../streaming/mod.ts";
import { ARRIVAL_SKEW, type Publisher, type RequestLedger } from "../publish/mod.ts";

/** Older publishes are not replayed. Clients wait at least this long for an ack. */
const MAX_AGE: Millis = 5_000;
const SLAB_BYTES = 64 * 1024;
/** A slab is closed at this age, so that the time of its first request stands for all of them. */
const SLAB_SPAN: Millis = 100;
const SLAB_REQUESTS = 512;
/** Offsets per request. */
const MARKS = 7;

/** The stream that a buffered JetStream publish belongs to. */
export interface TakeLate {
  keyOf(message: Inbound): RequestKey;
  /** Executes a publish that no earlier leader decided. */
  replay(message: Inbound): void;
}

/** Consecutive requests. A JetStream publish is copied from its subject on, a STAN publish from its reply subject on. */
interface Slab {
  readonly bytes: Uint8Array;
  /** Per request, the offsets of an {@link Inbound}. The garbage collector does not copy typed arrays. */
  readonly marks: Uint32Array;
  /** Per JetStream publish. */
  readonly keys: Float64Array;
  /** Per request; `undefined` for a STAN publish. */
  readonly streams: (TakeLate | undefined)[];
  used: number;
  /** The arrival time of the first request. */
  oldest: Millis;
}

export class PublishReplay {
  readonly #clock: Clock;
  readonly #publisher: Publisher;
  readonly #machine: Machine;
  readonly #ledger: RequestLedger;
  readonly #maxBytes: number;
  #slabs: Slab[] = [];
  #bytes = 0;
  /** Set from {@link prepare} until {@link release}. */
  #known: KnownPublishes | undefined;
  /** The clock is read once for consecutive requests in one receive buffer. */
  #now: Millis = 0;
  #lastBuffer: Uint8Array | undefined;
  #lastStart = 0;

  constructor(
    deps: {
      clock: Clock;
      publisher: Publisher;
      machine: Machine;
      ledger: RequestLedger;
      maxBytes?: number | undefined;
    },
  ) {
    this.#clock = deps.clock;
    this.#publisher = deps.publisher;
    this.#machine = deps.machine;
    this.#ledger = deps.ledger;
    this.#maxBytes = deps.maxBytes ?? bufferSizes().keptPublishes;
  }

  /** Does the slow part of {@link release} in advance: indexes the stored publishes, and drops the decided slabs. */
  *prepare(isFirst: boolean): Steps {
    if (this.#isUnused(isFirst)) return;
    const known = this.#known = yield* this.#machine.knownPublishes(this.#clock.now());
    for (const slab of [...this.#slabs]) {
      const at = this.#slabs.indexOf(slab);
      if (at >= 0 && this.#isDecided(slab, known)) this.#bytes -= this.#slabs.splice(at, 1)[0]!.bytes.length;
      yield;
    }
  }

  /** This server does not lead after all. */
  cancel(): void {
    this.#known = undefined;
  }

  /** Whether no publisher has missed an ack. None retries then, and new publishes need no duplicate check. */
  #isUnused(isFirst: boolean): boolean {
    return isFirst && this.#slabs.length === 0 && !this.#machine.hasKnownPublishes(this.#clock.now());
  }

  /** A decision is final: if an identical publish arrives later, {@link #select} takes that copy. */
  #isDecided(slab: Slab, known: KnownPublishes): boolean {
    return slab.streams.every((stream, i) =>
      stream === undefined
        ? this.#publisher.isKnown(messageAt(slab, i), known)
        : !this.#ledger.isUndecided(slab.keys[i]!)
    );
  }

  /**
   * Replays the undecided publishes in arrival order, and resolves when they have their replies. `isFirst` is true if
   * this server knows of no earlier leader.
   */
  release(isFirst: boolean): Awaitable<void> {
    if (this.#known === undefined && this.#isUnused(isFirst)) return;
    const now = this.#clock.now();
    const known = this.#known ?? runAtOnce(this.#machine.knownPublishes(now));
    const slabs = this.#slabs;
    this.#known = undefined;
    this.clear();
    this.#publisher.expectAgain(known);
    if (slabs.length === 0) return;
    // A publish whose decision may have been forgotten could be stored twice.
    const oldest = Math.max(now - MAX_AGE, this.#ledger.since, known.since + ARRIVAL_SKEW);
    const recent = slabs.filter((slab) => slab.oldest >= oldest);
    // The leader decided identical publishes in arrival order, so the undecided ones are the newest.
    const selected = recent.toReversed().map((slab) => this.#select(slab));
    for (const slab of recent) for (const i of selected.pop()!) this.#replay(slab, i, known);
    return this.#publisher.flush();
  }

  /** Returns the positions of the undecided JetStream publishes and of all STAN publishes, which the publisher checks. */
  #select({ streams, keys }: Slab): number[] {
    const positions: number[] = [];
    for (let i = streams.length - 1; i >= 0; i--) {
      if (streams[i] === undefined || this.#ledger.takeUndecided(keys[i]!)) positions.push(i);
    }
    return positions.reverse();
  }

  #replay(slab: Slab, i: number, known: KnownPublishes): void {
    const stream = slab.streams[i];
    if (stream === undefined) this.#publisher.handleLate(messageAt(slab, i), known);
    else stream.replay(messageAt(slab, i));
  }

  /** Returns the stream's undecided publishes that `accepts`, which are then never replayed. They are valid for this turn. */
  withdraw(stream: TakeLate, since: Millis, accepts: (message: Inbound) => boolean): Inbound[] {
    const withdrawn: Inbound[] = [];
    for (const slab of this.#slabs.filter(({ oldest }) => oldest >= since).reverse()) {
      for (let i = slab.streams.length - 1; i >= 0; i--) {
        if (slab.streams[i] !== stream || !this.#ledger.isUndecided(slab.keys[i]!)) continue;
        const message = messageAt(slab, i);
        if (accepts(message) && this.#ledger.takeUndecided(slab.keys[i]!)) withdrawn.push(message);
      }
    }
    return withdrawn;
  }

  /** `stream` is absent for a STAN publish. */
  keep(message: Inbound, stream?: TakeLate): void {
    const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = message;
    if (buffer !== this.#lastBuffer || payloadStart <= this.#lastStart) this.#now = this.#clock.now();
    this.#lastBuffer = buffer;
    this.#lastStart = payloadStart;
    const key = stream === undefined ? 0 : stream.keyOf(message);
    if (stream !== undefined && !this.#ledger.received(key, this.#now)) return;
    const hasReply = replyEnd > replyStart;
    // Only a few digits lie between the parts, so one copy is cheaper than three.
    const start = stream !== undefined ? subjectStart : hasReply ? replyStart : headersStart;
    const slab = this.#slabFor(payloadEnd - start);
    const { marks, streams, used } = slab;
    const shift = used - start;
    slab.bytes.set(buffer.subarray(start, payloadEnd), used);
    slab.used = shift + payloadEnd;
    const at = streams.length * MARKS;
    slab.keys[streams.length] = key;
    streams.push(stream);
    marks[at] = used;
    marks[at + 1] = stream === undefined ? used : shift + subjectEnd;
    marks[at + 2] = hasReply ? shift + replyStart : used;
    marks[at + 3] = hasReply ? shift + replyEnd : used;
    marks[at + 4] = shift + headersStart;
    marks[at + 5] = shift + payloadStart;
    marks[at + 6] = slab.used;
  }

  /** Returns the slab to write to. Starting a new slab drops or reuses old ones. */
  #slabFor(length: number): Slab {
    const now = this.#now;
    const slab = this.#slabs[this.#slabs.length - 1];
    const fits = slab !== undefined && slab.used + length <= slab.bytes.length && slab.streams.length < SLAB_REQUESTS;
    if (fits && slab.oldest >= now - SLAB_SPAN) return slab;
    const reusable = this.#evict(now);
    const next = length > SLAB_BYTES || reusable === undefined ? newSlab(Math.max(SLAB_BYTES, length)) : reusable;
    next.used = next.streams.length = 0;
    next.oldest = now;
    this.#slabs.push(next);
    this.#bytes += next.bytes.length;
    return next;
  }

  /** Frees expired slabs while no publishes arrive. */
  maintain(): void {
    this.#evict(this.#clock.now());
  }

  /** Drops the slabs that are too old or exceed the limit. Returns one that can be reused. */
  #evict(now: Millis): Slab | undefined {
    let reusable: Slab | undefined;
    while (this.#slabs.length > 0 && (this.#slabs[0]!.oldest < now - MAX_AGE || this.#bytes > this.#maxBytes)) {
      const dropped = this.#slabs.shift()!;
      this.#bytes -= dropped.bytes.length;
      if (dropped.bytes.length === SLAB_BYTES) reusable = dropped;
    }
    return reusable;
  }

  clear(): void {
    this.#slabs = [];
    this.#bytes = 0;
    this.#lastBuffer = undefined;
  }
}

function newSlab(length: number): Slab {
  const marks = new Uint32Array(SLAB_REQUESTS * MARKS);
  const keys = new Float64Array(SLAB_REQUESTS);
  return { bytes: new Uint8Array(length), marks, keys, streams: [], used: 0, oldest: 0 };
}

function messageAt({ bytes, marks }: Slab, i: number): Inbound {
  const at = i * MARKS;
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
