/**
 * Expiry by age. One timer finds the channels whose oldest message is too old and proposes the eviction, so that all
 * replicas evict the same messages. The channels on the agenda are scanned periodically, and one with an earlier expiry is
 * checked again at that time.
 */
import { type ClusterClock, sleep } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type MessageLog, searchFrom, StoreFailed } from "../../ports/store.ts";
import { type Ages, ANY_TIME } from "../../protocol/elapsed_time.ts";
import type { Expire } from "../../protocol/operations/operations.ts";
import { type Millis, millisFromNanos, type Nanos, type Sequence } from "../../protocol/units.ts";
import type { Channel, Machine } from "../../streaming/mod.ts";
import { firstYounger } from "./aged_messages.ts";
import type { Recorder } from "./recorder.ts";
import { Timers } from "./timers.ts";
import { Pauses } from "../../ports/time_slices.ts";
import { AgingAgenda } from "./aging_agenda.ts";

/** The interval between scans. A smaller `maxAge` shortens it. */
const SCAN_INTERVAL: Millis = 1000;
/** The minimum delay after an expiry, so that a busy channel's messages expire in batches. */
const ROUND_INTERVAL: Millis = 100;
/** The precision of the search for the next expiry time. */
const PRECISION: Nanos = 10_000_000n;
/** One round removes at most this many messages from an index. */
const EXPIRED_AT_ONCE = 20_000;
/** A timestamp that is further ahead comes from another clock, and would keep all later messages from expiring. */
const AHEAD_MAX: Nanos = 61_000_000_000n;
/** The search for such a timestamp is repeated after {@link AHEAD_MAX} and this part of `maxAge`. */
const SEARCH_PARTS = 32n;
const TIMER_KEY = "expire";

/** A channel's due expiry, and the time of its next one; `Infinity` if that is not before the next scan. */
interface Finding {
  readonly operation: Expire | undefined;
  readonly next: Millis;
}

interface Due {
  readonly operation: Expire | undefined;
  readonly first: Sequence;
  readonly firstYoung: Sequence;
}

export class Expiry {
  readonly #machine: Machine;
  readonly #recorder: Recorder;
  readonly #journal: Journal;
  readonly #clock: ClusterClock;
  readonly #log: Log;
  readonly #timers: Timers;
  /** When each channel is next searched for timestamps that are ahead. */
  readonly #searches = new WeakMap<Channel, Millis>();
  readonly #agenda: AgingAgenda;
  #running = false;
  #nextScan: Millis = 0;
  /** Channels where something expires before the next scan. */
  #soon: Channel[] = [];

  constructor(
    deps: { machine: Machine; recorder: Recorder; journal: Journal; clock: ClusterClock; log: Log },
  ) {
    this.#machine = deps.machine;
    this.#recorder = deps.recorder;
    this.#journal = deps.journal;
    this.#clock = deps.clock;
    this.#log = deps.log;
    this.#timers = new Timers(deps.clock);
    this.#agenda = new AgingAgenda(deps.machine, deps.clock);
  }

  start(): void {
    this.#running = true;
    this.#agenda.reset();
    this.#nextScan = this.#clock.now() + this.#scanIntervalOf(this.#machine.state.channels.values());
    this.#wakeAt(this.#nextScan);
  }

  /**
   * Removes all that has expired, before this leader serves anything. A standalone server must also repeat the evictions
   * that only an index records. A full disk can end it early, because only a server that serves can be purged.
   */
  async catchUp(isOver: () => boolean): Promise<void> {
    const pauses = new Pauses(this.#clock);
    const hasMaxAge = ({ limits }: Channel) => limits.maxAge > 0n;
    for (let left = [...this.#machine.state.channels.values().filter(hasMaxAge)]; left.length > 0 && !isOver();) {
      const operations: Expire[] = [], unfinished = new Map<Channel, Sequence>();
      try {
        for (const channel of left) {
          if (pauses.isDue) await pauses.pause();
          const messages = isOver() ? undefined : this.#messagesOf(channel);
          const found = messages && await this.#dueIn(channel, messages, this.#clock.agesIn(channel));
          if (found?.operation !== undefined) operations.push(found.operation);
          if (found !== undefined && found.first < found.firstYoung) unfinished.set(channel, found.first);
        }
        if (operations.length === 0 || isOver()) return;
        await this.#journal.commit(operations);
        // An expiry without an effect must not be repeated at once.
        left = [...unfinished].filter(([each, first]) => (this.#messagesOf(each)?.first ?? 0) >= first).map(([each]) =>
          each
        );
      } catch (error) {
        if (!isPassing(error)) throw error;
        this.#log.debug(`Expiry is put off: ${error.message}`);
        if (error.code !== "busy") return;
        await sleep(this.#clock, ROUND_INTERVAL);
      }
    }
  }

  stop(): void {
    this.#running = false;
    this.#timers.clear();
    this.#agenda.reset();
  }

  #wakeAt(at: Millis): void {
    this.#timers.set(TIMER_KEY, at, () => void this.#round());
  }

  async #round(): Promise<void> {
    const now = this.#clock.now();
    this.#agenda.followClock();
    const channels = now < this.#nextScan ? this.#soon : this.#agenda.takeChannels();
    if (now >= this.#nextScan) this.#nextScan = now + this.#scanIntervalOf(channels);
    this.#soon = [];
    const next = Math.min(this.#nextScan, await this.#tryToExpire(channels));
    if (this.#running) this.#wakeAt(next);
    else this.#agenda.reset();
  }

  async #tryToExpire(channels: readonly Channel[]): Promise<Millis> {
    try {
      if (this.#journal.mayServe) return await this.#expire(channels);
    } catch (error) {
      if (!isPassing(error)) throw error;
      this.#log.debug(`Expiry is put off: ${error.message}`);
    }
    for (const { name } of channels) this.#agenda.again(name);
    return Infinity;
  }

  /** A channel that shortens the interval stays on the agenda. */
  #scanIntervalOf(channels: Iterable<Channel>): Millis {
    let interval = SCAN_INTERVAL;
    for (const { name, limits: { maxAge } } of channels) {
      if (maxAge === 0n || millisFromNanos(maxAge) >= SCAN_INTERVAL) continue;
      this.#agenda.again(name);
      interval = Math.min(interval, millisFromNanos(maxAge));
    }
    return Math.max(interval, ROUND_INTERVAL);
  }

  /** Commits the due expiries of these channels, and returns the time of the next one. */
  async #expire(channels: readonly Channel[]): Promise<Millis> {
    const operations: Expire[] = [];
    const soon: Channel[] = [];
    let earliest = Infinity;
    const pauses = new Pauses(this.#clock);
    for (const channel of channels) {
      if (pauses.isDue) await pauses.pause();
      if (!this.#journal.mayServe) throw new NotCommitted("not-leader", "this server no longer leads");
      if (isRecovering(channel)) this.#agenda.again(channel.name);
      const messages = this.#messagesOf(channel);
      if (messages === undefined) continue;
      if (this.#isSearchDue(channel)) await this.#closeIfAhead(channel, messages);
      const { operation, next } = channel.limits.maxAge === 0n ? NOTHING : await this.#look(channel, messages);
      if (operation !== undefined || next < Infinity) this.#agenda.again(channel.name);
      else await this.#rest(channel, messages);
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

  /** Returns `undefined` unless the channel exists and has messages that can expire now. */
  #messagesOf(channel: Channel): MessageLog | undefined {
    const isCurrent = this.#machine.state.channels.get(channel.name) === channel && !isRecovering(channel);
    const messages = isCurrent ? this.#recorder.channels.get(channel.name)?.messages : undefined;
    return messages?.count === 0 ? undefined : messages;
  }

  /** The operation removes the messages before `first`, which is less than `firstYoung` if there are many. */
  async #dueIn(channel: Channel, messages: MessageLog, ages: Ages): Promise<Due> {
    const { name, incarnation, limits: { maxAge } } = channel;
    const before = messages.first;
    const firstYoung = await firstYounger(messages, ages, maxAge);
    const first = firstYoung > before ? endOfSlice(channel, firstYoung) : firstYoung;
    const operation = first > before ? { kind: "expire", channel: name, incarnation, first } as const : undefined;
    return { operation, first, firstYoung };
  }

  async #look(channel: Channel, messages: MessageLog): Promise<Finding> {
    const { maxAge } = channel.limits;
    const [now, ages, before] = [this.#clock.now(), this.#clock.agesIn(channel), messages.first];
    const wait = BigInt(Math.max(0, Math.ceil(this.#nextScan - now))) * 1_000_000n;
    const firstAtScan = await firstYounger(messages, ages, maxAge - wait);
    if (firstAtScan <= before) return NOTHING;
    const { operation, first, firstYoung } = await this.#dueIn(channel, messages, ages);
    if (first < firstYoung) return { operation, next: now };
    if (firstAtScan <= first) return { operation, next: Infinity };
    return { operation, next: now + millisFromNanos(await timeLeft(messages, ages, first, maxAge, wait)) };
  }

  async #rest(channel: Channel, messages: MessageLog): Promise<void> {
    const { limits: { maxAge }, stream } = channel;
    const search = this.#searches.get(channel) ?? Infinity;
    if (maxAge === 0n) return this.#agenda.restUntil(channel, stream?.config.max_age ? search : Infinity);
    const expiresWithin = async (time: Nanos) =>
      time >= maxAge || await firstYounger(messages, this.#clock.agesIn(channel), maxAge - time) > messages.first;
    await this.#agenda.rest(channel, expiresWithin, search);
  }

  #isSearchDue(channel: Channel): boolean {
    // A stream with TTLs has its `max_age` applied elsewhere.
    const maxAge = channel.stream === undefined ? channel.limits.maxAge : BigInt(channel.stream.config.max_age);
    const { time } = this.#machine.state;
    if (time === undefined) return false;
    // TTLs, message ids and MQTT state from before a start with a clock that is behind need one mark too.
    const isUnmarked = channel.stream !== undefined && channel.timeMarks.length === 0 && time.since > 0n;
    if (maxAge === 0n && (!isUnmarked || this.#searches.has(channel))) return false;
    const now = this.#clock.now();
    if (now < (this.#searches.get(channel) ?? now)) return false;
    this.#searches.set(channel, now + millisFromNanos(AHEAD_MAX + maxAge / SEARCH_PARTS));
    return true;
  }

  /** A new mark limits the ages of the messages before it, whatever their timestamps. */
  async #closeIfAhead(channel: Channel, messages: MessageLog): Promise<void> {
    const ages = this.#clock.agesIn(channel);
    const [from, { last }] = [ages.marks.at(-1)?.first ?? 0, messages];
    // A negative age is in the future. A mark that has ended needs no other. Without any mark, each step of the clock
    // would begin the lifetimes again.
    const latest = ages.marks.length === 0 ? ages.now + AHEAD_MAX : ages.cutoff(from, -AHEAD_MAX);
    if (latest === ANY_TIME || await searchFrom(messages, from, latest) > last) return;
    const { offset, elapsed: at } = this.#clock.reading;
    // If the commit fails, the next scan searches again.
    const next = this.#searches.get(channel) ?? 0;
    this.#searches.delete(channel);
    await this.#journal.commit([{ kind: "mark time", channel: channel.name, offset, at, closes: true }]);
    this.#searches.set(channel, next);
  }
}

/** The recovery of an index ends with its own expiry. */
function isRecovering({ stream }: Channel): boolean {
  return stream?.recorded !== undefined && stream.isOffline !== true;
}

function isPassing(error: unknown): error is NotCommitted | StoreFailed {
  return error instanceof NotCommitted || (error instanceof StoreFailed && error.code === "full");
}

/** Returns `first`, or an earlier sequence where removing all messages below it from an index would stall the server. */
function endOfSlice({ stream, last }: Channel, first: Sequence): Sequence {
  return stream === undefined || first > last ? first : stream.contents.endOfRemovalStep(first, EXPIRED_AT_ONCE);
}

const NOTHING: Finding = { operation: undefined, next: Infinity };

/** Returns how long message `sequence` has left, which is at most `most`. */
async function timeLeft(
  messages: MessageLog,
  ages: Ages,
  sequence: Sequence,
  maxAge: Nanos,
  most: Nanos,
): Promise<Nanos> {
  for (let least = 0n; most - least > PRECISION;) {
    const middle = (least + most) / 2n;
    if (await firstYounger(messages, ages, maxAge - middle) > sequence) most = middle;
    else least = middle;
  }
  return most;
}
