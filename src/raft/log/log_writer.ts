/**
 * Writes what the core owes the disk, in order, and tells it what is durable: one write and one sync for everything that
 * came together. Syncing blocks while the disk is fast and a leader waits for the answer; a leader, whose followers sync
 * at the same time, and a slow disk sync beside.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import { FileFailed } from "../../ports/files.ts";
import type { Millis } from "../../protocol/units.ts";
import type { DiskState, Ready, Ticket } from "../core/mod.ts";
import { entryKind, entryPayload } from "../wire/mod.ts";
import type { HardStateFile } from "./hard_state.ts";
import type { Reserve } from "./reserve.ts";
import type { Wal } from "./wal.ts";

export interface LogWriterEvents {
  /** Everything up to this ticket is durable. */
  stored(ticket: Ticket): void;
  disk(state: DiskState): void;
  /** One sync took so long that the cluster may have had to wait for it. */
  slow(took: Millis): void;
  /** The disk failed; nothing more can be promised. */
  failed(error: unknown): void;
}

type Write = Pick<Ready, "ticket" | "hardState" | "restartLogAt" | "entries" | "cutThrough">;

/** Above this average a sync does not block the process. */
const MAX_BLOCKING_SYNC: Millis = 4;
/**
 * Then one in so many does all the same, to see how quick the disk is by now: how long others take says more of the thread
 * and of what the process does meanwhile.
 */
const PROBE_INTERVAL = 16;
/** But none does where the last one took longer than this. */
const MAX_PROBED_SYNC: Millis = 20;
/** A sync that takes longer is worth telling the leader about. */
const SLOW_SYNC: Millis = 300;
const RETRY_INTERVAL: Millis = 250;

export class LogWriter {
  readonly #wal: Wal;
  readonly #vote: HardStateFile;
  readonly #clock: Clock;
  readonly #events: LogWriterEvents;
  readonly #sync: boolean;
  /** Room for votes on a full disk. */
  readonly #reserve: Reserve | undefined;
  #queue: Write[] = [];
  /** The last ticket that was written, and the last that was told as durable. */
  #written = 0;
  #durable = 0;
  #syncing = false;
  /** The last write that waits is to be synced in one call with it. */
  #atOnce = false;
  /** A change of the members was written: synced also where nothing else is. */
  #membersChanged = false;
  /** Of syncs that blocked. */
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

  /** Up to here the log on the disk holds what the core goes by: beyond, on a full disk, there may be what it took back. */
  get writtenThrough(): number {
    const waiting = this.#queue.find(({ entries, restartLogAt }) => entries.length > 0 || restartLogAt !== undefined);
    if (waiting === undefined) return Infinity;
    return waiting.restartLogAt === undefined ? waiting.entries[0]!.index - 1 : 0;
  }

  /** Writes, or keeps for later while the disk is full. `synced`: a blocking {@link sync} follows, which may be one call with this. */
  write(write: Write, synced = false): void {
    if (write.ticket === 0 || this.#stopped) return;
    this.#queue.push(write);
    this.#atOnce = synced && this.#sync && !this.#syncing && this.#averageSync <= MAX_BLOCKING_SYNC;
    // While the disk is full entries wait, but a vote takes what is before it along, into the reserve.
    if (this.#retry === undefined || write.hardState !== undefined) this.#drain();
  }

  /** Makes what was written durable: at once when `blocking` and the disk is fast, else beside. */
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

  /** Syncs in a way that blocks. */
  #block(sync: () => void): void {
    const begun = this.#clock.now();
    sync();
    this.#recordSyncTime(begun);
    this.#averageSync += (this.#lastSync - this.#averageSync) * (this.#averageSync > MAX_BLOCKING_SYNC ? 0.5 : 0.125);
  }

  /**
   * Notes how far the log is durable and committed, and makes room for more. To be called now and then. Throws FileFailed.
   */
  maintain(commit: number): void {
    this.#wal.mark(Math.min(commit, this.writtenThrough));
    if (this.#sync && this.#disk === "ok") this.#wal.preallocate();
  }

  /** Blocks until everything written is durable; for an orderly end. */
  finish(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#retry?.();
    if (this.#wal.damage !== undefined) return;
    this.#wal.syncNow();
    this.#wal.mark(0);
    this.#wal.trimPreallocation();
  }

  /** Nothing is written any more. */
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
        if (!(error instanceof FileFailed) || error.code !== "full") return this.#fail(error);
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
    // Where there is no room for this, what came before it is done all the same, and not to be done twice.
    this.#queue[0] = { ticket, hardState: undefined, restartLogAt: undefined, entries: [], cutThrough };
    essential(() => this.#wal.cut(cutThrough));
  }

  /** There is room again when the reserve fits in once more. */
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
