/**
 * Defers flushes of messages that are already durable elsewhere (in the Raft log). Reads are served from memory in the
 * meantime, and many small flushes are coalesced into one.
 */
import type { Clock } from "../../../ports/clock.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { type Awaitable, isLater, type Millis, type Offset } from "../../../protocol/units.ts";
import type { FlushQueue } from "./flush_queue.ts";

/** Above this many unflushed bytes a flush starts early. */
const MUCH_UNFLUSHED: Offset = 1024 * 1024;
/** Above this many unflushed bytes the caller waits for the flush (backpressure). */
const MAX_UNFLUSHED: Offset = 4 * 1024 * 1024;

/** A log whose flushes can be deferred. */
export interface Delayable {
  readonly dirty: boolean;
  /** Bytes that were appended since the last flush. */
  readonly unflushed: Offset;
}

export class DelayedFlush {
  readonly #flushes: FlushQueue;
  readonly #log: Delayable;
  readonly #lag: Millis;
  readonly #clock: Clock;
  /** When the oldest deferred flush was requested. */
  #since: Millis | undefined;
  /** The last flush failed on a full disk. Flushes are not deferred until one succeeds. */
  #full = false;

  constructor(flushes: FlushQueue, log: Delayable, lag: Millis, clock: Clock) {
    this.#flushes = flushes;
    this.#log = log;
    this.#lag = lag;
    this.#clock = clock;
  }

  /**
   * Returns immediately, unless the backlog is too large or the disk was full: then it calls {@link flushNow}. Throws
   * or rejects with StoreFailed.
   */
  flush(): Awaitable<void> {
    this.#flushes.check();
    if (!this.#log.dirty) return;
    if (this.#full || this.#log.unflushed > MAX_UNFLUSHED) return this.flushNow();
    const now = this.#clock.now();
    this.#since ??= now;
    const isDue = now - this.#since >= this.#lag || this.#log.unflushed > MUCH_UNFLUSHED;
    if (isDue && !this.#flushes.running) this.#flushInBackground();
  }

  /** Throws or rejects with StoreFailed. A full disk does not roll back any messages. */
  flushNow(): Awaitable<void> {
    this.#since = undefined;
    let flushed: Awaitable<void>;
    try {
      flushed = this.#flushes.flush();
    } catch (error) {
      throw this.#failed(error);
    }
    if (!isLater(flushed)) return this.#done();
    return flushed.then(() => this.#done(), (error) => {
      throw this.#failed(error);
    });
  }

  /** Starts a flush without waiting. The next flush reports its failure. */
  #flushInBackground(): void {
    try {
      const flushed = this.flushNow();
      if (isLater(flushed)) flushed.catch(() => {});
    } catch (error) {
      if (!this.#full) throw error;
    }
  }

  #done(): void {
    this.#full = false;
  }

  #failed(error: unknown): unknown {
    this.#full = error instanceof StoreFailed && error.code === "full";
    return error;
  }
}
