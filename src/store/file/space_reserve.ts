/**
 * Measures the store's disk and admits messages into it. A file that only takes up space protects a part of the headroom
 * from other programs, and is removed when the disk is full.
 */
import { FileFailed, type Files } from "../../ports/files.ts";
import { type SpaceReserve, StoreFailed } from "../../ports/store.ts";
import { type Demand, diskBudget, fits, isLow, type Room, roomOn } from "../../protocol/disk_budget.ts";
import type { Millis, Offset } from "../../protocol/units.ts";
import { type FileContext, join } from "./context.ts";
import { fileSize } from "../../ports/whole_file.ts";

const NAME = ".reserve";
const WRITE_BYTES = 128 * 1024, RANDOM_BYTES = 64 * 1024;
/** A quota can refuse the space that the disk reports as free. The next attempt then waits this long. */
const RETRY_DELAY: Millis = 1_000;
/** Admission relies on a measurement for this long, unless the space is low. */
const MEASUREMENT_LIFETIME: Millis = 100;
/** A shortage is over once the room has been this many margins for this long, so that it is logged once. */
const RECOVERED_MARGINS = 4, RECOVERED_TIME: Millis = 10_000;
/** What a write may need beyond its bytes, for whole blocks and new files. */
const ALLOCATION_SLACK = 64 * 1024;

export class FileReserve implements SpaceReserve {
  readonly #context: FileContext;
  readonly #path: string;
  readonly #reclaim: () => void;
  #isWhole = false;
  #failedAt: Millis = -Infinity;
  #keptFree = 0;
  /** The last measurement, less what was admitted since. */
  #left: Room | undefined;
  #measuredAt: Millis = -Infinity;
  #isShort = false;
  #tightAt: Millis = -Infinity;

  /** `reclaim` removes the files that the store no longer needs. */
  constructor(context: FileContext, reclaim: () => void) {
    this.#context = context;
    this.#path = join(context.options.directory, NAME);
    this.#reclaim = reclaim;
  }

  spend(failure: Error): boolean {
    return isDiskFull(failure) && this.#release();
  }

  /** Returns whether `bytes` are free, and removes the file if that is what it takes. */
  makeFree(bytes: number): boolean {
    const { ports: { files }, options: { directory } } = this.#context;
    const lacking = bytes + ALLOCATION_SLACK - (files.space?.(directory)?.free ?? Infinity);
    return lacking <= 0 || (lacking <= this.#held() && this.#release());
  }

  restore(): StoreFailed | undefined {
    if (this.#isWhole) return undefined;
    const { ports: { files, clock }, options: { directory } } = this.#context;
    if (clock.now() < this.#failedAt + RETRY_DELAY) return this.#lack();
    try {
      const hasSpace = () => (this.room()?.bytes ?? 0) >= 0;
      const size = this.#sizeOn(files.space?.(directory)?.size ?? 0);
      const held = sizeOf(files, this.#path);
      if (held < size) {
        if (!hasSpace()) this.#reclaim();
        if (!hasSpace()) return this.#lack();
        this.#fill(held, size);
      }
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      // Any other failure says nothing about the space, and the store's own writes will report it.
      if (error.code !== "full") return undefined;
      this.#failedAt = clock.now();
      this.#remove();
      return this.#lack();
    }
    this.#isWhole = true;
    return undefined;
  }

  room(): Room | undefined {
    const { ports: { files, clock }, options: { directory }, unflushed } = this.#context;
    const space = files.space?.(directory);
    this.#measuredAt = clock.now();
    if (space === undefined) return this.#left = undefined;
    let owed = this.#keptFree + (this.#isWhole ? 0 : Math.max(0, this.#sizeOn(space.size) - this.#held()));
    for (const log of unflushed) owed += log.unflushed;
    const room = roomOn(space, owed);
    this.#context.isLowOnSpace = isLow(room);
    this.#report(room);
    return this.#left = room;
  }

  keepFree(bytes: number): void {
    this.#keptFree = bytes;
  }

  refusalOf(demand: Demand): StoreFailed | undefined {
    const lack = demand.usesHeadroom ? undefined : this.restore();
    if (lack !== undefined) return lack;
    const left = this.#left;
    const isRecent = this.#context.ports.clock.now() < this.#measuredAt + MEASUREMENT_LIFETIME;
    const room = isRecent && (left === undefined || (!isLow(left) && fits(left, demand))) ? left : this.room();
    return room === undefined || fits(room, demand) ? undefined : this.#lack();
  }

  take({ bytes }: Demand): void {
    if (this.#left === undefined) return;
    this.#left = { bytes: this.#left.bytes - bytes, margin: this.#left.margin };
    if (this.#left.bytes < 0) this.makeFree(bytes);
  }

  #report(room: Room): void {
    const { ports: { log, clock }, options: { directory } } = this.#context;
    if (room.bytes < RECOVERED_MARGINS * room.margin) this.#tightAt = clock.now();
    if (this.#isShort ? clock.now() < this.#tightAt + RECOVERED_TIME : !isLow(room)) return;
    this.#isShort = !this.#isShort;
    if (!this.#isShort) return log.notice(`The disk of ${directory} has enough free space again`);
    log.warn(
      `The disk of ${directory} is almost full. Publishes that do not fit are refused until acks, purges or deletions free space`,
    );
  }

  #lack(): StoreFailed {
    return new StoreFailed("full", `no space left on the disk of ${this.#context.options.directory}`);
  }

  #sizeOn(diskSize: number): number {
    return diskSize === 0 ? 0 : Math.min(this.#context.options.reserveBytes, diskBudget(diskSize).storeReserve);
  }

  /** A file that cannot be examined counts as absent, which only refuses earlier. */
  #held(): Offset {
    try {
      return sizeOf(this.#context.ports.files, this.#path);
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      return 0;
    }
  }

  #release(): boolean {
    if (!this.#context.ports.files.exists(this.#path)) return false;
    this.#isWhole = false;
    return this.#remove();
  }

  /** The bytes are random, so that a file system that compresses has to allocate them. */
  #fill(from: Offset, to: Offset): void {
    const { files, random } = this.#context.ports;
    const bytes = new Uint8Array(WRITE_BYTES);
    for (let at = 0; at < bytes.length; at += RANDOM_BYTES) random.fill(bytes.subarray(at, at + RANDOM_BYTES));
    const file = files.open(this.#path, { mode: "create" });
    try {
      for (let at = from; at < to; at += bytes.length) file.writeAt(bytes.subarray(0, to - at), at);
    } finally {
      file.close();
    }
  }

  #remove(): boolean {
    try {
      this.#context.ports.files.remove(this.#path);
      return true;
    } catch (error) {
      if (!(error instanceof FileFailed)) throw error;
      this.#context.ports.log.error(`The reserved disk space cannot be released: ${error.message}`);
      return false;
    }
  }
}

function isDiskFull(error: unknown): boolean {
  return error instanceof FileFailed ? error.code === "full" : error instanceof Error && isDiskFull(error.cause);
}

function sizeOf(files: Files, path: string): Offset {
  return files.exists(path) ? fileSize(files, path) : 0;
}
