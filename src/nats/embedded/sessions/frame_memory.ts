/**
 * Admits large incoming frames by the memory that they take. A connection is not read until the next part of its frame fits.
 * Slow senders wait in a queue of their own.
 *
 * Invariants:
 * - A connection is closed only if it has stalled while it holds memory that another connection waits for.
 * - Each account can always receive one frame, so no account delays another, and no wait is circular.
 * - Slow senders delay no fast one while the total is below twice the limit.
 * - The total exceeds the limit by at most one connection of each account, and by the fast ones that slow senders would delay.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { InputHolder } from "./input_buffers.ts";
import type { BufferMemory } from "../../../protocol/memory_buffers.ts";
import { assert } from "../../../protocol/assert.ts";

/** Stalls are counted in checks and not in time, so that a pause of this process closes no connection. */
const CHECK_INTERVAL: Millis = 500;
const STALLED_CHECKS = 4;
/** Fewer bytes within those checks are a stall. A line of 20 kbit/s carries more. */
const PROGRESS = 4 * 1024;
/** A frame that has been received for longer is a slow sender's. */
const SLOW_AFTER: Millis = 500;
/** Up to this share of the limit, memory is reserved for bytes that have not arrived. */
const AMPLE_SHARE = 1 / 4;
/** In bytes of large frames. Each byte leaves several as garbage. */
const RECLAIM_INTERVAL = 256 * 1024;

export interface FrameHolder extends InputHolder {
  readonly accountName: string;
  /** The bytes received so far. `undefined` while the server does not read the connection. */
  readonly progress: number | undefined;
  /** When the first part of its frame, which needs no reservation, has arrived. */
  readonly frameSince?: Millis | undefined;
}

interface Reservation {
  readonly account: string;
  granted: number;
  /** Set while the holder waits for more than is granted. */
  request: (PromiseWithResolvers<void> & { bytes: number }) | undefined;
  progress: number;
  idleChecks: number;
  /** When it began to receive, less the time for which it has waited. While it waits: for how long it has received. */
  since: Millis;
  isSlow: boolean;
}

export class FrameMemory {
  readonly #memory: BufferMemory;
  readonly #reclaim: () => void;
  readonly #clock: Clock;
  readonly #reservations = new Map<FrameHolder, Reservation>();
  /** Holders that already have memory come first, because they free it when they finish. */
  #queue: Reservation[] = [];
  /** By account: the holders that have memory and do not wait. */
  readonly #receiving = new Map<string, number>();
  /** The same, without the slow ones. */
  readonly #receivingFast = new Map<string, number>();
  #receivedSinceReclaim = 0;
  #cancelCheck: Cancel | undefined;

  /** Large frames turn into garbage quickly, so `reclaim` is called while they arrive. */
  constructor(memory: BufferMemory, clock: Clock, reclaim: () => void) {
    this.#memory = memory;
    this.#reclaim = reclaim;
    this.#clock = clock;
  }

  /**
   * Sets the bytes that the holder needs; 0 releases all. Returns a promise if the holder must wait. It resolves when the
   * holder has what it last asked for.
   */
  reserve(holder: FrameHolder, bytes: number): Promise<void> | undefined {
    let reservation = this.#reservations.get(holder);
    if (reservation === undefined) {
      if (bytes === 0) return undefined;
      reservation = {
        ...{ account: holder.accountName, granted: 0, request: undefined },
        ...{ progress: 0, idleChecks: 0, since: holder.frameSince ?? this.#clock.now(), isSlow: false },
      };
      this.#reservations.set(holder, reservation);
    }
    if (bytes <= reservation.granted) {
      if (bytes === reservation.granted && reservation.request === undefined) return undefined;
      if (reservation.request !== undefined) this.#queue.splice(this.#queue.indexOf(reservation), 1);
      if (bytes === 0) this.#reservations.delete(holder);
      this.#grant(reservation, bytes);
    } else if (reservation.request !== undefined) reservation.request.bytes = bytes;
    else this.#enqueue(reservation, bytes);
    this.#admit();
    return reservation.request?.promise;
  }

  /** Whether so much is free that a frame may reserve `bytes` ahead. */
  isAmpleFor(bytes: number): boolean {
    return this.#memory.bytes + bytes <= AMPLE_SHARE * this.#memory.limit;
  }

  /** Counts the bytes of a large frame that have been read. */
  received(bytes: number): void {
    if ((this.#receivedSinceReclaim += bytes) < RECLAIM_INTERVAL) return;
    this.#receivedSinceReclaim = 0;
    this.#reclaim();
  }

  #enqueue(reservation: Reservation, bytes: number): void {
    this.#count(reservation, -1);
    reservation.since = this.#clock.now() - reservation.since;
    reservation.isSlow ||= reservation.since >= SLOW_AFTER;
    reservation.request = { ...Promise.withResolvers<void>(), bytes };
    if (reservation.granted > 0) this.#queue.unshift(reservation);
    else this.#queue.push(reservation);
  }

  #admit(): void {
    const limit = this.#memory.limit;
    const waiting: Reservation[] = [];
    for (const reservation of this.#queue) {
      const { account, isSlow, granted, request: { bytes = 0 } = {} } = reservation;
      const total = this.#memory.bytes + bytes - granted;
      const passesSlow = !isSlow && total <= 2 * limit && !this.#receivingFast.has(account);
      if ((waiting.length === 0 && total <= limit) || passesSlow || !this.#receiving.has(account)) {
        this.#grant(reservation, bytes);
      } else waiting.push(reservation);
    }
    this.#queue = waiting;
    if (waiting.length > 0) return this.#scheduleCheck();
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #grant(reservation: Reservation, bytes: number): void {
    this.#memory.add(bytes - reservation.granted);
    this.#count(reservation, -1);
    if (reservation.request !== undefined) reservation.since = this.#clock.now() - reservation.since;
    reservation.request?.resolve();
    reservation.request = undefined;
    reservation.granted = bytes;
    reservation.idleChecks = 0;
    this.#count(reservation, 1);
  }

  #count({ account, granted, request, isSlow }: Reservation, change: 1 | -1): void {
    if (granted === 0 || request !== undefined) return;
    addTo(this.#receiving, account, change);
    if (!isSlow) addTo(this.#receivingFast, account, change);
  }

  #markSlow(): void {
    const now = this.#clock.now();
    for (const reservation of this.#reservations.values()) {
      const { isSlow, request, since } = reservation;
      if (isSlow || (request === undefined ? now - since : since) < SLOW_AFTER) continue;
      this.#count(reservation, -1);
      reservation.isSlow = true;
      this.#count(reservation, 1);
    }
  }

  #scheduleCheck(): void {
    this.#cancelCheck ??= this.#clock.wakeAt(this.#clock.now() + CHECK_INTERVAL, () => this.#check());
  }

  #check(): void {
    this.#cancelCheck = undefined;
    const stalled = [...this.#reservations].filter(([holder, reservation]) => hasStalled(holder, reservation));
    const why = `incomplete messages take more than ${this.#memory.limit} bytes: closing a client that has stalled`;
    for (const [holder] of stalled) {
      if (this.#queue.length === 0) return;
      this.reserve(holder, 0);
      holder.evict(why);
    }
    this.#markSlow();
    this.#admit();
  }
}

function addTo(counts: Map<string, number>, account: string, change: number): void {
  const count = (counts.get(account) ?? 0) + change;
  assert(count >= 0, "only a holder that was counted is counted out");
  if (count === 0) counts.delete(account);
  else counts.set(account, count);
}

/** Counts one check. */
function hasStalled({ progress }: FrameHolder, reservation: Reservation): boolean {
  const isExcused = progress === undefined || reservation.request !== undefined;
  if (!isExcused && progress - reservation.progress < PROGRESS) return ++reservation.idleChecks >= STALLED_CHECKS;
  reservation.progress = progress ?? reservation.progress;
  reservation.idleChecks = 0;
  return false;
}
