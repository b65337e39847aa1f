/**
 * Expiry by age. One timer finds the channels whose oldest message is too old and proposes the eviction, so that all
 * replicas evict the same messages. All channels are scanned periodically, and a channel with an earlier expiry is
 * checked again at that time.
 */
import type { ClusterClock } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type MessageLog, StoreFailed } from "../../ports/store.ts";
import type { Expire } from "../../protocol/operations/operations.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../protocol/units.ts";
import type { Channel, Machine } from "../../streaming/mod.ts";
import type { Arrivals } from "./arrivals.ts";
import type { Recorder } from "./recorder.ts";
import { Timers } from "./timers.ts";

/** The interval between scans of all channels. A smaller `maxAge` shortens it. */
const SCAN_INTERVAL: Millis = 1000;
/** The minimum delay after an expiry, so that a busy channel's messages expire in batches. */
const ROUND_INTERVAL: Millis = 100;
/** The precision of the search for the next expiry time. */
const PRECISION: Nanos = 10_000_000n;
/** One round removes at most this many messages from an index. */
const EXPIRED_AT_ONCE = 20_000;
const TIMER_KEY = "expire";

/** A channel's due expiry, and the time of its next one; `Infinity` if that is not before the next scan. */
interface Finding {
  readonly operation: Expire | undefined;
  readonly next: Millis;
}

export class Expiry {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #journal: Journal;
  readonly #clock: ClusterClock;
  readonly #log: Log;
  readonly #arrivals: Arrivals;
  readonly #timers: Timers;
  #running = false;
  #nextScan: Millis = 0;
  /** Channels where something expires before the next scan. */
  #soon: Channel[] = [];

  constructor(
    deps: { machine: Machine; recorder: Recorder; journal: Journal; clock: ClusterClock; log: Log; arrivals: Arrivals },
  ) {
    this.#machine = deps.machine;
    this.#recorder = deps.recorder;
    this.#journal = deps.journal;
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#arrivals = deps.arrivals;
    this.#timers = new Timers(deps.clock);
  }

  start(): void {
    this.#running = true;
    this.#nextScan = this.#clock.now() + this.#scanInterval;
    this.#wakeAt(this.#nextScan);
  }

  stop(): void {
    this.#running = false;
    this.#timers.clear();
  }

  #wakeAt(at: Millis): void {
    this.#timers.set(TIMER_KEY, at, () => void this.#round());
  }

  async #round(): Promise<void> {
    const now = this.#clock.now();
    const channels = now < this.#nextScan ? this.#soon : [...this.#machine.state.channels.values()];
    if (now >= this.#nextScan) this.#nextScan = now + this.#scanInterval;
    this.#soon = [];
    let next = this.#nextScan;
    try {
      if (this.#journal.mayServe) next = Math.min(next, await this.#expire(channels));
    } catch (error) {
      const isPassing = error instanceof NotCommitted || (error instanceof StoreFailed && error.code === "full");
      if (!isPassing) throw error;
      this.#log.debug(`Expiry is put off: ${error.message}`);
    }
    if (this.#running) this.#wakeAt(next);
  }

  get #scanInterval(): Millis {
    let interval = SCAN_INTERVAL;
    for (const { limits: { maxAge } } of this.#machine.state.channels.values()) {
      if (maxAge > 0n) interval = Math.min(interval, millisFromNanos(maxAge));
    }
    return Math.max(interval, ROUND_INTERVAL);
  }

  /** Commits the due expiries of these channels, and returns the time of the next one. */
  async #expire(channels: readonly Channel[]): Promise<Millis> {
    const operations: Expire[] = [];
    const soon: Channel[] = [];
    let earliest = Infinity;
    for (const channel of channels) {
      const { operation, next } = await this.#look(channel);
      if (operation !== undefined) operations.push(operation);
      if (next === Infinity) continue;
      soon.push(channel);
      earliest = Math.min(earliest, next);
    }
    this.#soon = soon;
    if (operations.length === 0) return earliest;
    const resumeAt = this.#clock.now() + ROUND_INTERVAL;
    await this.#journal.commit(operations);
    return Math.max(earliest, resumeAt);
  }

  async #look(channel: Channel): Promise<Finding> {
    const { name, incarnation, limits } = channel;
    const store = this.#recorder.channels.get(name);
    if (limits.maxAge === 0n || store === undefined || store.messages.count === 0) return NOTHING;
    const { messages } = store;
    const now = this.#clock.now();
    const wall = this.#clock.wall();
    // After a step of the time, or while it is uncertain, this exceeds the limit.
    const maxAge = wall - this.#clock.cutoff(limits.maxAge);
    const until = wall + BigInt(Math.ceil(this.#nextScan - now)) * 1_000_000n;
    const before = messages.first;
    const firstUntil = await messages.sequenceAt(until - maxAge + 1n, until);
    if (firstUntil <= before) return NOTHING;
    const firstByWall = Math.max(before, await messages.sequenceAt(wall - maxAge + 1n, wall));
    const firstYoung = Math.max(before, Math.min(firstByWall, this.#arrivals.firstYounger(store, limits.maxAge, now)));
    const first = endOfSlice(channel, firstYoung);
    const operation = first > before ? { kind: "expire", channel: name, incarnation, first } as const : undefined;
    if (first < firstYoung) return { operation, next: now };
    // Messages that are old only by the wall clock are checked again at the next scan.
    if (firstUntil <= first || first < firstByWall) return { operation, next: Infinity };
    const at = await expiryOf(messages, first, { maxAge, from: wall, until });
    return { operation, next: now + millisFromNanos(at - wall) };
  }
}

/** Returns `first`, or an earlier sequence where removing all messages below it from an index would stall the server. */
function endOfSlice({ stream, last }: Channel, first: Sequence): Sequence {
  return stream === undefined || first > last ? first : stream.contents.endOfRemovalStep(first, EXPIRED_AT_ONCE);
}

const NOTHING: Finding = { operation: undefined, next: Infinity };

/** Returns the expiry time of message `sequence`, which lies in `(from, until]`. */
async function expiryOf(
  messages: MessageLog,
  sequence: Sequence,
  { maxAge, from, until }: { maxAge: Nanos; from: Nanos; until: Nanos },
): Promise<Nanos> {
  while (until - from > PRECISION) {
    const middle = (from + until) / 2n;
    if (await messages.sequenceAt(middle - maxAge + 1n, middle) > sequence) until = middle;
    else from = middle;
  }
  return until;
}
