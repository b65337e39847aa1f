/**
 * Performs the core's writes in order and reports when they are durable, with one write and one fsync per batch. A
 * follower with a fast disk blocks on the fsync, because the leader is waiting for it. A leader, or a node with a slow
 * disk, syncs in the background.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { type FileFailed, isShortage } from "../../ports/files.ts";
import type { Millis } from "../../protocol/units.ts";
import type { DiskState, Ready, Ticket } from "../core/mod.ts";
import { entryKind, entryPayload } from "../wire/mod.ts";
import type { HardStateFile } from "./hard_state.ts";
import type { Reserve } from "./reserve.ts";
import type { Wal } from "./wal.ts";

export interface LogWriterEvents {
  /** The disk is full. Returns whether space was released for another attempt. */
  freeSpace?(failure: FileFailed): boolean;
  /** Everything up to this ticket is durable. */
  stored(ticket: Ticket): void;
  disk(state: DiskState): void;
  /** An fsync took so long that it may have delayed the cluster. */
  slow(took: Millis): void;
  /** The disk has failed, so nothing more can be made durable. */
  failed(error: unknown): void;
}

type Write = Pick<Ready, "ticket" | "hardState" | "restartLogAt" | "entries" | "cutThrough">;

/** Above this average duration, fsyncs run in the background. */
const MAX_BLOCKING_SYNC: Millis = 4;
/**
 * Every so many fsyncs still block, to measure the disk. The duration of a background fsync mostly reflects scheduling.
 */
const PROBE_INTERVAL = 16;
/** No probe is made if the last fsync took longer than this. */
const MAX_PROBED_SYNC: Millis = 20;
/** A longer fsync marks the disk as slow, which the leader learns. */
const SLOW_SYNC: Millis = 300;
const RETRY_INTERVAL: Millis = 250;

export class LogWriter {
  readonly #wal: Wal;
  readonly #vote: HardStateFile;
  readonly #clock: Clock;
  readonly #events: LogWriterEvents;
  readonly #sync: boolean;
  /** Disk space reserved for votes. */
  readonly #reserve: Reserve | undefined;
  #queue: Write[] = [];
  /** The ticket of the last write that was issued. */
  #written = 0;
  #durable = 0;
  #syncing = false;
  /** Whether the last queued write is combined with its fsync in one call. */
  #atOnce = false;
  /** A membership change was written. It is synced even if `sync` is off. */
  #membersChanged = false;
  /** The average duration of blocking fsyncs. */
  #averageSync: Millis = 0.3;
  #lastSync: Millis = 0;
  #sinceProbe = 0;
  #disk: DiskState = "ok";
  #retry: Cancel | undefined;
  #stopped = false;

  constructor(wal: Wal, vote: HardStateFile, clock: Clock, sync: boolean, events: LogWriterEvents, reserve?: Reserve) {
    this.#reserve = reserve;
    this.#wal = wal;
    this.#vote = vote;
    this.#clock = clock;
    this.#sync = sync;
    this.#events = events;
  }

  /** Everything up to this ticket is durable. */
  get durable(): Ticket {
    return this.#durable;
  }

  /**
   * The log on disk matches the core's up to this index. On a full disk, later entries may have been truncated in the
   * core.
   */
  get writtenThrough(): number {
    const waiting = this.#queue.find(({ entries, restartLogAt }) => entries.length > 0 || restartLogAt !== undefined);
    if (waiting === undefined) return Infinity;
    return waiting.restartLogAt === undefined ? waiting.entries[0]!.index - 1 : 0;
  }

  /**
   * Performs the write, or queues it while the disk is full. `synced` announces a blocking {@link sync}, which may be
   * combined with it.
   */
  write(write: Write, synced = false): void {
    if (write.ticket === 0 || this.#stopped) return;
    this.#queue.push(write);
    this.#atOnce = synced && this.#sync && !this.#syncing && this.#averageSync <= MAX_BLOCKING_SYNC;
    // On a full disk entries wait, but a vote uses the reserve for itself and the writes before it.
    if (this.#retry === undefined || write.hardState !== undefined) this.#drain();
  }

  /** Makes the writes durable. It blocks if `blocking` is set and the disk is fast. */
  sync(blocking: boolean): void {
    if (this.#stopped || this.#written === this.#durable || this.#syncing) return;
    if (!this.#mustSync) return this.#tell(this.#written);
    if (!blocking || !this.#mayBlock()) return void this.#syncInBackground();
    this.#membersChanged = false;
    try {
      this.#block(() => this.#wal.syncNow());
    } catch (error) {
      return this.#fail(error);
    }
    this.#tell(this.#written);
  }

  /** Runs and times a blocking fsync. */
  #block(sync: () => void): void {
    const begun = this.#clock.now();
    sync();
    this.#recordSyncTime(begun);
    this.#averageSync += (this.#lastSync - this.#averageSync) * (this.#averageSync > MAX_BLOCKING_SYNC ? 0.5 : 0.125);
  }

  /**
   * Records the synced and committed positions in the log, and may preallocate. Called periodically. Throws FileFailed.
   */
  maintain(commit: number, mayPreallocate = true): void {
    this.#wal.mark(Math.min(commit, this.writtenThrough));
    if (mayPreallocate && this.#sync && this.#disk === "ok") this.#wal.preallocate();
  }

  /** Blocks until all writes are durable, for a clean shutdown. */
  finish(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#retry?.();
    if (this.#wal.corruption !== undefined) return;
    this.#wal.syncNow();
    this.#wal.mark(0);
    this.#wal.trimPreallocation();
  }

  /** Stops without further writes. */
  abandon(): void {
    this.#stopped = true;
    this.#retry?.();
  }

  #mayBlock(): boolean {
    if (this.#averageSync <= MAX_BLOCKING_SYNC) return true;
    this.#sinceProbe = (this.#sinceProbe + 1) % PROBE_INTERVAL;
    return this.#sinceProbe === 0 && this.#lastSync <= MAX_PROBED_SYNC;
  }

  get #mustSync(): boolean {
    return this.#wal.unsynced && (this.#sync || this.#membersChanged);
  }

  #drain(): void {
    while (this.#queue.length > 0 && !this.#stopped) {
      const write = this.#queue[0]!;
      try {
        this.#perform(write);
      } catch (error) {
        if (!isShortage(error)) return this.#fail(error);
        if (error.code !== "full") return this.#waitForSpace();
        if (this.#events.freeSpace?.(error) === true) continue;
        if (this.#reserve?.spend() === true && this.#queue.some(({ hardState }) => hardState !== undefined)) continue;
        return this.#waitForSpace();
      }
      this.#queue.shift();
      this.#written = write.ticket;
    }
    if (this.#disk === "full" && this.#reserve?.isWhole !== false) this.#setDisk("ok");
  }

  #perform({ ticket, hardState, restartLogAt, entries, cutThrough }: Write): void {
    const essential = (run: () => void) => this.#reserve === undefined ? run() : this.#reserve.essential(run);
    if (hardState !== undefined) essential(() => this.#vote.save(hardState));
    if (restartLogAt !== undefined) essential(() => this.#wal.restart(restartLogAt.index, restartLogAt.term));
    if (entries.length > 0) {
      const records = entries.map((entry) => ({
        index: entry.index,
        term: entry.term,
        kind: entryKind(entry),
        payload: entryPayload(entry),
      }));
      if (this.#atOnce && this.#queue.length === 1) this.#block(() => this.#wal.append(records, true));
      else this.#wal.append(records);
      this.#membersChanged ||= entries.some(({ kind }) => kind === "membership");
    }
    if (cutThrough === 0) return;
    // If the compaction finds no space, the retry must not repeat the parts of this write that have succeeded.
    this.#queue[0] = { ticket, hardState: undefined, restartLogAt: undefined, entries: [], cutThrough };
    essential(() => this.#wal.cut(cutThrough));
  }

  /** A lack of file descriptors counts as a full disk. The disk has space again once the reserve can be recreated. */
  #waitForSpace(): void {
    this.#setDisk("full");
    this.#retry?.();
    this.#retry = this.#clock.wakeAt(this.#clock.now() + RETRY_INTERVAL, () => {
      this.#retry = undefined;
      if (this.#reserve !== undefined && !this.#reserve.grow()) return this.#waitForSpace();
      this.#drain();
      this.sync(false);
    });
  }

  async #syncInBackground(): Promise<void> {
    this.#syncing = true;
    try {
      while (this.#mustSync && !this.#stopped) {
        const written = this.#written;
        this.#membersChanged = false;
        const begun = this.#clock.now();
        await this.#wal.sync();
        this.#recordSyncTime(begun);
        if (!this.#stopped) this.#tell(written);
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#syncing = false;
    }
    if (!this.#stopped && this.#written > this.#durable) this.#tell(this.#written);
  }

  #recordSyncTime(begun: Millis): void {
    const took = this.#clock.now() - begun;
    this.#lastSync = took;
    if (took > SLOW_SYNC) this.#events.slow(took);
    if (this.#disk !== "full") this.#setDisk(took > SLOW_SYNC ? "slow" : "ok");
  }

  #setDisk(state: DiskState): void {
    if (state === this.#disk) return;
    this.#disk = state;
    this.#events.disk(state);
  }

  #tell(ticket: Ticket): void {
    if (ticket <= this.#durable) return;
    this.#durable = ticket;
    this.#events.stored(ticket);
  }

  #fail(error: unknown): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#events.failed(error);
  }
}
