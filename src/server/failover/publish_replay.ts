/** Buffers the publishes that a follower receives. When it becomes leader, it replays the undecided ones. */
import type { Clock } from "../../ports/clock.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { EvictableMemory } from "../../protocol/evictable_memory.ts";
import type { BufferMemory } from "../../protocol/memory_buffers.ts";
import type { RequestKey } from "../../protocol/operations/request_keys.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import type { Awaitable, Millis } from "../../protocol/units.ts";
import type { KnownPublishes, Publisher, RequestLedger } from "../publish/mod.ts";
import { Windows } from "../../protocol/failover_windows.ts";
import { ArrivalTime } from "./arrival_time.ts";
import type { RecentPublishes } from "./recent_publishes.ts";
import { type Buffered, RequestBuffer } from "./request_buffer.ts";

/** The stream that a buffered JetStream publish belongs to. */
export interface TakeLate {
  keyOf(message: Inbound): RequestKey;
  /** Executes a publish that no earlier leader decided. */
  replay(message: Inbound): void;
}

/** A server with ample memory keeps no more. */
const KEPT_BYTES_MAX = 64 * 1024 * 1024;

export class PublishReplay {
  readonly #clock: Clock;
  readonly #publisher: Publisher;
  readonly #stored: RecentPublishes;
  readonly #ledger: RequestLedger;
  /** A STAN publish has no stream. */
  readonly #buffer: RequestBuffer<TakeLate | undefined>;
  /** Set from {@link prepare} until {@link release}. */
  #known: KnownPublishes | undefined;
  readonly #arrival: ArrivalTime;

  constructor(
    deps: {
      clock: Clock;
      publisher: Publisher;
      stored: RecentPublishes;
      ledger: RequestLedger;
      memory: BufferMemory;
    },
  ) {
    this.#clock = deps.clock;
    this.#arrival = new ArrivalTime(deps.clock);
    this.#publisher = deps.publisher;
    this.#stored = deps.stored;
    this.#ledger = deps.ledger;
    this.#buffer = new RequestBuffer(Windows.publish, KEPT_BYTES_MAX, new EvictableMemory(deps.memory));
  }

  /** Does the slow part of {@link release} in advance: indexes the stored publishes, and drops the decided ones. */
  *prepare(isFirst: boolean): Steps {
    if (this.#isUnused(isFirst)) return;
    const known = this.#known = yield* this.#stored.known(this.#clock.now());
    // A decision is final: if an identical publish arrives later, the replay takes that copy.
    yield* this.#buffer.dropDecided((each) =>
      each.tag === undefined ? this.#publisher.isKnown(each.message, known) : !this.#ledger.isUndecided(each.key)
    );
  }

  /** This server does not lead after all. */
  cancel(): void {
    this.#known = undefined;
  }

  /** Whether no publisher has missed an ack. None retries then, and new publishes need no duplicate check. */
  #isUnused(isFirst: boolean): boolean {
    return isFirst && this.#buffer.isEmpty && this.#stored.isEmpty(this.#clock.now());
  }

  /**
   * Replays the undecided publishes in arrival order, and resolves when they have their replies. `isFirst` is true if
   * this server knows of no earlier leader.
   */
  release(isFirst: boolean): Awaitable<void> {
    if (this.#known === undefined && this.#isUnused(isFirst)) return;
    const now = this.#clock.now();
    const known = this.#known ?? runAtOnce(this.#stored.known(now));
    const wasEmpty = this.#buffer.isEmpty;
    // A publish whose decision may have been forgotten could be stored twice.
    const recent = this.#buffer.take(Math.max(now - Windows.publish, this.#ledger.since, known.since + Windows.skew));
    this.#known = undefined;
    this.#publisher.expectAgain(known);
    if (wasEmpty) return;
    // The leader decided identical publishes in arrival order, so the undecided ones are the newest.
    const undecided = recent.reverse().filter(({ tag, key }) => tag === undefined || this.#ledger.takeUndecided(key));
    for (const { tag: stream, message } of undecided.reverse()) {
      if (stream === undefined) this.#publisher.handleLate(message, known);
      else stream.replay(message);
    }
    return this.#publisher.flush();
  }

  /** Returns the stream's undecided publishes that `accepts`, which are then never replayed. They are valid for this turn. */
  withdraw(stream: TakeLate, since: Millis, accepts: (message: Inbound) => boolean): Inbound[] {
    const ledger = this.#ledger;
    return this.#buffer.peek(since).reverse()
      .filter((each) =>
        each.tag === stream && ledger.isUndecided(each.key) && accepts(each.message) && ledger.takeUndecided(each.key)
      )
      .map(({ message }) => message);
  }

  /** `stream` is absent for a STAN publish, whose payload names its channel. */
  keep(message: Inbound, stream?: TakeLate): void {
    const { now } = this.#arrival;
    const key = stream === undefined ? 0 : stream.keyOf(message);
    if (stream !== undefined && !this.#ledger.received(key, now)) return;
    this.#buffer.keep(message, stream, now, key, stream !== undefined);
  }

  /** They are valid for this turn. */
  get stanPublishes(): Buffered<unknown>[] {
    return this.#buffer.peek(-Infinity).filter(({ tag }) => tag === undefined);
  }

  maintain(): void {
    this.#buffer.maintain(this.#clock.now());
  }

  clear(): void {
    this.#buffer.clear();
  }
}
