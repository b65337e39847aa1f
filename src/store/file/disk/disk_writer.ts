/**
 * Schedules writes and fsyncs. On a fast disk fsync blocks, because handing it to another thread would cost more;
 * otherwise it is asynchronous. A write is a series of steps, each ending with the files that must be durable before
 * the next step starts.
 */
import { FileFailed } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import type { Clock } from "../../../ports/clock.ts";
import { type Awaitable, isLater, type Millis } from "../../../protocol/units.ts";
import type { Syncable } from "./directories.ts";
import { diskFailure, FileLost } from "./disk_failure.ts";
import { Pace } from "./pace.ts";
import { Slots } from "./slots.ts";

/** Writes, and yields the files to fsync concurrently before it resumes. It cleans up if it is terminated early. */
export type WriteSteps = Generator<readonly Syncable[], void, void>;

/** Below this average latency a blocking fsync is cheaper than an asynchronous one. */
const QUICK_SYNC: Millis = 0.5;
/** Weight of the latest sync in the average. */
const LATEST_WEIGHT = 0.1;
/** In asynchronous mode, one flush in this many blocks to measure the disk: asynchronous timings include overhead. */
const PROBE_INTERVAL = 50;

/** The maximum number of channels or slices being created concurrently. Each needs several file descriptors. */
const MAKING_AT_ONCE = 32;
/** The maximum number of concurrent flushes. Each needs two file descriptors. */
const FLUSHED_AT_ONCE = 64;
/** Up to this many flushes to the write-ahead log always share one commit. */
const LOGGED_AT_ONCE = 256;

/** The kinds of logs that are flushed as a group. */
export type FlushKind = "messages" | "subscriptions";

export class DiskWriter {
  /** The number of dirty logs of each kind. If there are several, they fsync concurrently. */
  readonly dirty: Record<FlushKind, number> = { messages: 0, subscriptions: 0 };
  /** The fatal error of the store, if there was one. */
  failure: StoreFailed | undefined;
  /** Whether the store has a write-ahead log. */
  hasLog = false;
  /** The moving average of the latency of blocking fsyncs. */
  #average: Millis = 0;
  #sinceProbe = 0;
  readonly #clock: Clock;
  readonly #pace: Pace;
  readonly #making = new Slots(MAKING_AT_ONCE);
  readonly #flushing = new Slots(FLUSHED_AT_ONCE);

  readonly #probe: (() => void) | undefined;

  /**
   * `probe` writes a test file and throws FileFailed if it cannot. If it succeeds, an I/O error is confined to one
   * file. Without a probe every I/O error is fatal, as on a cluster node, whose peers take over.
   */
  constructor(readonly enabled: boolean, clock: Clock, probe?: () => void) {
    this.#clock = clock;
    this.#pace = new Pace(clock);
    this.#probe = probe;
  }

  /** Throws if the disk has failed before. */
  check(): void {
    if (this.failure !== undefined) throw this.failure;
  }

  /**
   * Runs the steps, which are built for blocking or asynchronous mode; `beside` forces asynchronous fsyncs. Throws or
   * rejects with StoreFailed. A disk failure is fatal for the store, a failure of one file only for its log.
   */
  run(steps: (beside: boolean) => WriteSteps, what: FlushKind, beside: boolean): Awaitable<void> {
    if (!this.enabled) return this.#pace.run(() => this.runBlocking(steps(false)));
    if (!beside && this.dirty[what] <= 1 && this.mayBlock()) return this.runBlocking(steps(false));
    return this.#flushing.run(() => this.#perform(steps(true), (error) => this.#fileFailed(error)));
  }

  /**
   * Calls `flush`, which writes without fsync and tells the write-ahead log whether it is `isOnlyFlush`. Only flushes of very many
   * logs are spread over several turns.
   */
  runLogged(flush: (isOnlyFlush: boolean) => Awaitable<void>, what: FlushKind): Awaitable<void> {
    const dirty = this.dirty[what];
    return dirty <= LOGGED_AT_ONCE ? flush(dirty <= 1) : this.#pace.run(() => flush(false)) as Awaitable<void>;
  }

  /** Resolves after the work of this turn. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.#clock.soon(resolve));
  }

  /** Whether the next fsync should block. */
  mayBlock(): boolean {
    if (this.#average < QUICK_SYNC) return true;
    this.#sinceProbe = (this.#sinceProbe + 1) % PROBE_INTERVAL;
    return this.#sinceProbe === 0;
  }

  /** Like {@link run}, for steps that create files. */
  make(steps: WriteSteps): Awaitable<void> {
    return this.enabled
      ? this.#making.run(() => this.#perform(steps, (error) => this.#fileFailed(error)))
      : this.#pace.run(() => this.runBlocking(steps));
  }

  /**
   * Runs the steps with asynchronous fsyncs, even if syncing is disabled. A failed fsync is fatal for the store,
   * because it also covers earlier writes.
   */
  runBeside(steps: WriteSteps): Promise<void> {
    return this.#perform(steps, (error) => isOpenFailure(error) ? diskFailure(error) : this.syncFailed(error));
  }

  async #perform(steps: WriteSteps, syncFailed: (error: unknown) => unknown): Promise<void> {
    try {
      for (;;) {
        const taken = this.#pace.run(() => this.#step(steps));
        const step = isLater(taken) ? await taken : taken;
        if (step.done === true) return;
        try {
          await syncTogether(step.value);
        } catch (error) {
          throw syncFailed(error);
        }
      }
    } finally {
      steps.return();
    }
  }

  /** The blocking form of {@link run}. */
  runBlocking(steps: WriteSteps): void {
    try {
      for (;;) {
        const step = this.#step(steps);
        if (step.done === true) return;
        if (this.enabled) { for (const each of step.value) this.#syncNow(each); }
      }
    } finally {
      steps.return();
    }
  }

  #syncNow(changed: Syncable): void {
    try {
      this.measure(changed);
    } catch (error) {
      throw this.#fileFailed(error);
    }
  }

  /** Makes a blocking fsync and records its latency. Throws FileFailed. */
  measure(changed: Syncable): void {
    const began = this.#clock.now();
    changed.syncNow();
    this.#recordLatency(this.#clock.now() - began);
  }

  #step(steps: WriteSteps): IteratorResult<readonly Syncable[], void> {
    this.check();
    try {
      return steps.next();
    } catch (error) {
      throw this.writeFailed(error);
    }
  }

  #recordLatency(took: Millis): void {
    const weight = this.#average < QUICK_SYNC ? LATEST_WEIGHT : 0.5;
    this.#average += (took - this.#average) * weight;
  }

  /**
   * Classifies a write error. A recoverable one affects no other file; any other is fatal for the file or the store.
   */
  writeFailed(error: unknown): unknown {
    const failure = diskFailure(error);
    return failure instanceof StoreFailed && failure !== error && failure.code === "io"
      ? this.#fileFailed(error)
      : failure;
  }

  #fileFailed(error: unknown): unknown {
    if (!(error instanceof FileFailed) || this.failure !== undefined) return this.failure ?? error;
    if (isOpenFailure(error)) return diskFailure(error);
    return this.#isDiskAlive() ? new FileLost(error) : this.#end(error);
  }

  #isDiskAlive(): boolean {
    if (this.#probe === undefined) return false;
    try {
      this.#probe();
      return true;
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      return error.code !== "other";
    }
  }

  /** A failed fsync is fatal: the data may be lost, and a retry would not reveal that. */
  syncFailed(error: unknown): unknown {
    return error instanceof FileFailed ? this.#end(error) : error;
  }

  #end(error: FileFailed): StoreFailed {
    return this.failure ??= new StoreFailed("io", error.message, { cause: error });
  }
}

/** Whether the file could not even be opened, so that no fsync has failed. */
function isOpenFailure(error: unknown): boolean {
  return error instanceof FileFailed && error.code !== "full" && error.code !== "other";
}

/** Waits for all fsyncs, then rejects if any failed. */
async function syncTogether(changed: readonly Syncable[]): Promise<void> {
  if (changed.length === 1) return await changed[0]!.sync();
  const results = await Promise.allSettled(changed.map((each) => each.sync()));
  for (const result of results) if (result.status === "rejected") throw result.reason;
}
