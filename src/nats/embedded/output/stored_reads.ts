/**
 * Decides when stored messages are read for a receiver, and how many. A read waits until its receiver has taken the earlier
 * ones, and then, in the order of arrival, until the output of all clients has room. A small read is within the minimum
 * of its receiver, and needs no room.
 *
 * Invariant: a receiver that lags gets one portion at a time, and delays only the reads that are meant for it.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import { SLICE_TIME } from "../../../ports/time_slices.ts";
import { type Awaitable, isLater, type Millis } from "../../../protocol/units.ts";
import type { Outbox } from "./outbox.ts";

/** A portion is the limit divided by this, and by the number of waiting reads or {@link READERS_MIN}. */
const PORTION_DIVISOR = 4, READERS_MIN = 16;
const PORTION_MIN = 16 * 1024;
/** The share of the limit for reads that wait for their store, whose output does not exist yet. */
const IN_FLIGHT = 1 / 4;
/** While reads wait for a receiver, it may stall, or others may ask for the same messages. */
const RECHECK_INTERVAL: Millis = 100;
/** Each waiting reply takes memory, and one of the API's places for requests in flight. */
const WAITING_REPLIES_MAX = 2_000;

export interface OutputRoom {
  /** The bytes that may wait for all clients together. */
  readonly limit: number;
  /** Returns a promise while no stored message should be read. */
  crowded(): Promise<void> | undefined;
  /** Whether much output waits for other servers. */
  readonly arePeersCrowded: boolean;
}

/** The connections that the messages of a read go to. */
export interface Recipients {
  /** Those of the next message. */
  next(): readonly Outbox[];
  all(): readonly Outbox[];
}

interface Waiting {
  readonly recipients: Recipients;
  readonly start: () => void;
  /** Set once it need not wait for its receiver any longer. */
  hasTurn?: boolean;
}

/** The reads that wait for one receiver. */
interface Line {
  readonly reads: Waiting[];
  /** The value of {@link Outbox.written} at which the first one gets a turn. */
  turnAt: number;
}

export class StoredReads {
  readonly #room: OutputRoom;
  readonly #clock: Clock;
  readonly #limits: { readonly maxPayload: number };
  /** The reads that wait for room, oldest first. */
  readonly #queue = new Set<Waiting>();
  /** An entry lasts until its outbox has drained. */
  readonly #behind = new Map<Outbox, Line>();
  #waiting = 0;
  #inFlight = 0;
  /** Whether {@link #serve} is running, or will be called. */
  #isServing = false;
  #cancelRecheck: Cancel | undefined;

  constructor(room: OutputRoom, clock: Clock, limits: { readonly maxPayload: number }) {
    this.#room = room;
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Calls `read`, at once if possible. It must stop after the message that reaches `maxBytes`. */
  run<T>(recipients: Recipients, read: (maxBytes: number) => Awaitable<T>, isSmall = false): Awaitable<T> {
    const mayStart = isSmall || (this.#queue.size === 0 && !this.#isBusy && this.#room.crowded() === undefined);
    if (mayStart && this.#laggardOf(recipients) === undefined) return this.#start(read);
    return new Promise<T>((resolve, reject) => {
      const start = () => {
        try {
          resolve(this.#start(read));
        } catch (error) {
          reject(error);
        }
      };
      this.#waiting++;
      this.#enqueue([{ recipients, start }]);
    });
  }

  readonly repliesWaitForPeers = (): boolean => this.#room.arePeersCrowded && this.#waiting <= WAITING_REPLIES_MAX;

  get #portion(): number {
    const readers = Math.max(READERS_MIN, this.#waiting);
    return Math.max(PORTION_MIN, Math.floor(this.#room.limit / PORTION_DIVISOR / readers));
  }

  get #isBusy(): boolean {
    return this.#inFlight > 0 && this.#inFlight >= IN_FLIGHT * this.#room.limit;
  }

  #start<T>(read: (maxBytes: number) => Awaitable<T>): Awaitable<T> {
    const portion = this.#portion;
    const result = read(portion);
    if (!isLater(result) || portion === Infinity) return result;
    const reserved = Math.max(portion, this.#limits.maxPayload);
    this.#inFlight += reserved;
    return result.finally(() => {
      this.#inFlight -= reserved;
      this.#enqueue([]);
    });
  }

  /** Nobody waits for a stalled connection while another one can take the messages. The output limit closes it. */
  #laggardOf(recipients: Recipients): Outbox | undefined {
    const next = recipients.next();
    if (next.length === 0) return undefined;
    const portion = this.#portion;
    const lagging = next.filter(({ pending }) => pending > portion);
    if (lagging.length === 0) return undefined;
    const now = this.#clock.now();
    const reading = lagging.find((outbox) => !outbox.isStalled(now));
    return reading ?? (recipients.all().every((outbox) => outbox.isStalled(now)) ? lagging[0] : undefined);
  }

  #enqueue(reads: readonly Waiting[]): void {
    for (const read of reads) this.#queue.add(read);
    if (this.#isServing || this.#queue.size === 0) return;
    this.#isServing = true;
    // The caller of a read that waits must have its promise before the read starts.
    queueMicrotask(() => this.#serve(false));
  }

  /** After a wait for room, others who have waited go first. One read then starts in any case, so neither side starves. */
  readonly #resume = (): void => this.#clock.soon(() => this.#serve(true));

  #serve(isOwed: boolean): void {
    const until = this.#clock.now() + SLICE_TIME;
    for (const read of this.#queue) {
      const crowded = isOwed ? undefined : this.#room.crowded();
      if (crowded !== undefined) return void crowded.then(this.#resume);
      if (this.#isBusy) break;
      if (this.#clock.now() > until) return this.#clock.soon(() => this.#serve(isOwed));
      this.#queue.delete(read);
      const laggard = read.hasTurn === true ? undefined : this.#laggardOf(read.recipients);
      if (laggard !== undefined) this.#waitFor(laggard, read);
      else {
        this.#waiting--;
        isOwed = false;
        read.start();
      }
    }
    this.#isServing = false;
  }

  #waitFor(outbox: Outbox, read: Waiting): void {
    this.#cancelRecheck ??= this.#clock.wakeAt(this.#clock.now() + RECHECK_INTERVAL, () => this.#recheck());
    const known = this.#behind.get(outbox);
    if (known !== undefined) return void known.reads.push(read);
    const reads = [read];
    this.#behind.set(outbox, { reads, turnAt: outbox.written + outbox.pending });
    void outbox.drained(this.#portion + 1).then(() => {
      this.#behind.delete(outbox);
      this.#enqueue(reads);
      if (this.#behind.size > 0) return;
      this.#cancelRecheck?.();
      this.#cancelRecheck = undefined;
    });
  }

  /** Other traffic may keep an outbox from draining, so one read gets a turn whenever all earlier output has been taken. */
  #recheck(): void {
    this.#cancelRecheck = undefined;
    for (const [outbox, line] of this.#behind) {
      const [first] = line.reads;
      if (first !== undefined && outbox.written >= line.turnAt) {
        first.hasTurn = true;
        line.turnAt = outbox.written + outbox.pending;
      }
      this.#enqueue(line.reads.splice(0));
    }
  }
}
