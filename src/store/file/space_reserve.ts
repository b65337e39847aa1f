/**
 * Measures the store's disk, admits writes into it, and holds its reserve against other programs.
 *
 * Invariant: the reserve covers the largest step that frees space. It has the bytes of the largest slice, whichever release
 * wrote it, those of a cluster node's next snapshot, and a part for records. Only what a write lacks is released, because
 * another program may take the rest.
 */
import { type DiskSpace, FileFailed } from "../../ports/files.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import {
  type Demand,
  diskBudget,
  fits,
  isLow,
  lackText,
  recordReserve,
  RESERVED_FILES,
  type Room,
  roomOn,
  usesHeadroom,
} from "../../protocol/disk_budget.ts";
import type { Millis } from "../../protocol/units.ts";
import type { FileContext } from "./context.ts";
import { ReserveFiles } from "./reserve_files.ts";

/** A quota can refuse the space that the disk reports as free. The next attempt then waits this long. */
const RETRY_DELAY: Millis = 5_000;
/** Admission relies on a measurement for this long, unless the space is low. */
const MEASUREMENT_LIFETIME: Millis = 100;
/** Slices come and go, so a reserve that is too large stays until writes pause, or this long. That spares flash. */
const SURPLUS_LIFETIME: Millis = 600_000, IDLE_TIME: Millis = 3_000;
/** A shortage is over once the room has been this many margins for this long, so that it is logged once. */
const RECOVERED_MARGINS = 4, RECOVERED_TIME: Millis = 10_000;
/** What a write may need beyond its bytes, for whole blocks. */
const ALLOCATION_SLACK = 32 * 1024;
/** A compaction creates a slice, `.sparse` and `.first`. */
const STEP_FILES = 4;
/** Each held inode is a file. Those for further markers are only kept from the store's own writes. */
const HELD_MARKERS_MAX = 1_000;
/** The reserve grows by at most this much in one blocking step. */
const GROWTH_MAX = 72 * 1024 * 1024;
/** A larger slice is not covered, because the rest of the disk could then not hold live data of half its size. */
const SLICE_SHARE_MAX = 1 / 4;
const UNLIMITED: DiskSpace = { free: Infinity, size: 0 };

export class FileReserve implements SpaceReserve {
  device: number | undefined;
  readonly #context: FileContext;
  readonly #held: ReserveFiles;
  readonly #reclaim: () => void;
  /** The bytes that the reserve should have, as of the last measurement. */
  #size = 0;
  #keptFree = 0;
  /** The bytes of the steps in progress. */
  #lent = 0;
  /** A write has found the disk full, and the reserve has not been whole since. */
  #isSpent = false;
  #failedAt: Millis = -Infinity;
  #neededAt: Millis | undefined;
  /** The last measurement, less what was admitted since. */
  #left: Room | undefined;
  #measuredAt: Millis = -Infinity;
  /** The warnings of the present shortage. */
  readonly #warnings = new Set<string>();
  #tightAt: Millis = -Infinity;

  /** `reclaim` removes the files that the store no longer needs. */
  constructor(context: FileContext, reclaim: () => void) {
    this.#context = context;
    this.#held = new ReserveFiles(context.options.directory, context.ports);
    this.#reclaim = reclaim;
  }

  /** Takes over the reserve of the last run, and releases what a start has to write. */
  open(): void {
    this.#held.examine();
    this.makeFree(this.#forRecords, 2 * STEP_FILES);
  }

  /** The most that {@link lend} can provide. */
  get available(): number {
    return this.#space().free + this.#held.bytes - ALLOCATION_SLACK;
  }

  /** The size of the failed write is unknown, so each call doubles the free space. Under a quota that releases all. */
  spend(failure: Error): boolean {
    if (!isDiskFull(failure)) return false;
    this.#held.examine();
    const { free, freeFiles = Infinity } = this.#space();
    if (freeFiles < STEP_FILES && this.#held.releaseFiles(STEP_FILES)) return true;
    if (!this.#held.releaseBytes(free + ALLOCATION_SLACK)) return this.#held.releaseFiles(STEP_FILES);
    this.#warn("is full. Its reserve is now in use for acks, purges and deletions");
    return this.#isSpent = true;
  }

  async lend(bytes: number, step: () => Promise<void>): Promise<void> {
    // Records go on during the step.
    this.makeFree(bytes + this.#forRecords);
    this.#lent += bytes;
    try {
      await step();
    } finally {
      this.#lent -= bytes;
    }
  }

  get #files(): number {
    return RESERVED_FILES + Math.min(this.#context.missingMarkers, HELD_MARKERS_MAX);
  }

  get #forRecords(): number {
    return Math.floor(recordReserve(this.#context.budget.margin) / 8);
  }

  /** Releases what the disk lacks for the unflushed messages and a further write. Returns whether it has. */
  makeFree(bytes: number, files = STEP_FILES): boolean {
    const { free, freeFiles = Infinity } = this.#space();
    const lacking = bytes + this.#lent + this.#unflushed().bytes + ALLOCATION_SLACK - free;
    return [this.#held.releaseBytes(lacking), this.#held.releaseFiles(files - freeFiles)].includes(true);
  }

  restore(): StoreFailed | undefined {
    const [now, held] = [this.#context.ports.clock.now(), this.#held];
    if (now >= this.#measuredAt + MEASUREMENT_LIFETIME) this.room();
    const { isLowOnSpace, writtenAt } = this.#context;
    if (held.bytes <= this.#size) this.#neededAt = now;
    else if (isLowOnSpace || now >= Math.min(writtenAt + IDLE_TIME, (this.#neededAt ??= now) + SURPLUS_LIFETIME)) {
      held.releaseBytes(held.bytes - this.#size);
      this.room();
    }
    const isShort = held.bytes < this.#size || (this.#size > 0 && held.files < this.#files);
    if (isShort && now >= this.#failedAt + RETRY_DELAY) this.#grow();
    this.#isSpent &&= held.bytes < this.#size;
    return this.#isSpent ? this.#lack() : undefined;
  }

  /** Leaves the headroom, and the space of the steps in progress. */
  #grow(): void {
    if (this.#context.isLowOnSpace) this.#reclaim();
    const { free, size, freeFiles = Infinity } = this.#space();
    const unused = free - diskBudget(size).margin - this.#lent - this.#unflushed().bytes;
    try {
      this.#held.addBytes(Math.min(this.#size - this.#held.bytes, unused, GROWTH_MAX));
      this.#held.addFiles(Math.min(this.#files - this.#held.files, freeFiles - 2 * STEP_FILES));
    } catch (error) {
      // Any other failure says nothing about the space, and the store's own writes will report it.
      if (!(error instanceof FileFailed)) throw error;
      this.#failedAt = this.#context.ports.clock.now();
      this.spend(error);
    }
  }

  room(): Room | undefined {
    const { ports: { clock }, options, largestSlice, missingMarkers } = this.#context;
    const [space, unflushed] = [this.#space(), this.#unflushed()];
    this.#measuredAt = clock.now();
    this.device = space.device;
    if (space === UNLIMITED) return this.#left = undefined;
    const records = Math.min(options.reserveBytes, recordReserve(diskBudget(space.size).margin));
    const slice = Math.min(largestSlice, Math.floor(SLICE_SHARE_MAX * space.size));
    this.#size = space.size === 0 ? 0 : records + slice + this.#keptFree;
    const owed = Math.max(0, this.#size - this.#held.bytes) + unflushed.bytes;
    const { bytes, margin, headroom = 0, files = Infinity } = roomOn(space, owed, slice);
    // A step in progress writes into its own part of the reserve, which must not count against the others.
    const room = {
      bytes,
      margin,
      headroom: headroom + this.#lent,
      files: files + this.#held.files - unflushed.files - missingMarkers,
    };
    this.#context.isLowOnSpace = isLow(room);
    this.#report(room);
    return this.#left = room;
  }

  keepFree(bytes: number): void {
    this.#keptFree = bytes;
  }

  refusalOf(demand: Demand): StoreFailed | undefined {
    const left = this.#left;
    const isRecent = this.#context.ports.clock.now() < this.#measuredAt + MEASUREMENT_LIFETIME;
    if (isRecent && !this.#isSpent && (left === undefined || (!isLow(left) && fits(left, demand)))) return undefined;
    const [lack, room] = [this.restore(), this.room()];
    if (lack !== undefined && !usesHeadroom(demand)) return lack;
    if (room === undefined || fits(room, demand)) return undefined;
    return new StoreFailed("full", lackText(this.#context.options.directory, room, demand));
  }

  take({ bytes, files = 0 }: Demand): void {
    const left = this.#left;
    if (left === undefined) return;
    this.#left = { ...left, bytes: left.bytes - bytes, files: (left.files ?? Infinity) - files };
    if (isLow(this.#left)) this.makeFree(bytes, files);
  }

  #space(): DiskSpace {
    return this.#context.ports.files.space?.(this.#context.options.directory) ?? UNLIMITED;
  }

  #unflushed(): { bytes: number; files: number } {
    let bytes = 0, files = 0;
    for (const log of this.#context.unflushed) {
      bytes += log.unflushed;
      if (log.makesFiles) files += 2;
    }
    return { bytes, files };
  }

  #report(room: Room): void {
    const { ports: { log, clock }, options: { directory }, isLowOnSpace } = this.#context;
    if (isLowOnSpace || this.#isSpent || room.bytes < RECOVERED_MARGINS * room.margin) this.#tightAt = clock.now();
    if (isLowOnSpace) {
      const state = isLow({ ...room, files: Infinity }) ? "is almost full" : "has almost no inodes left";
      this.#warn(`${state}. Publishes that do not fit are refused until acks, purges or deletions free space`);
    } else if (this.#warnings.size > 0 && clock.now() >= this.#tightAt + RECOVERED_TIME) {
      this.#warnings.clear();
      log.notice(`The disk of ${directory} has enough free space again`);
    }
  }

  #warn(text: string): void {
    const { ports: { log }, options: { directory } } = this.#context;
    if (!this.#warnings.has(text)) log.warn(`The disk of ${directory} ${text}`);
    this.#warnings.add(text);
  }

  #lack(): StoreFailed {
    return new StoreFailed("full", `no space left on the disk of ${this.#context.options.directory}`);
  }
}

function isDiskFull(error: unknown): boolean {
  return error instanceof FileFailed ? error.code === "full" : error instanceof Error && isDiskFull(error.cause);
}
