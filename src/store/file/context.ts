/** State shared by the components of one file store. */
import type { Clock } from "../../ports/clock.ts";
import type { Commands } from "../../ports/commands.ts";
import type { Files } from "../../ports/files.ts";
import type { Log } from "../../ports/log.ts";
import type { Random } from "../../ports/random.ts";
import type { BlockPool } from "./block_pool.ts";
import type { KnownChannel } from "./inventory.ts";
import type { Checksum } from "./format/mod.ts";
import type { TailBudget } from "./tail_budget.ts";
import type { ReadCacheBudget } from "./read_cache_budget.ts";
import type { ExpiredUpTo } from "../../protocol/elapsed_time.ts";
import type { DiskBudget } from "../../protocol/disk_budget.ts";
import type { Millis, Nanos, Offset } from "../../protocol/units.ts";
import type { Directories, DiskWriter, OpenFiles } from "./disk/mod.ts";
import type { WriteAheadLog } from "./wal/mod.ts";
import type { FileStoreOptions } from "./file_store_options.ts";

/** The ports of a file store. Without `commands` no archive script is run. */
export interface FileStorePorts {
  readonly files: Files;
  readonly clock: Clock;
  readonly log: Log;
  readonly random: Random;
  readonly commands?: Commands;
}

export interface FileContext {
  readonly options: FileStoreOptions;
  readonly ports: FileStorePorts;
  readonly checksum: Checksum;
  readonly openFiles: OpenFiles;
  readonly directories: Directories;
  readonly writer: DiskWriter;
  /** Absent if each file is fsynced by itself. */
  readonly wal: WriteAheadLog | undefined;
  readonly cacheBudget: ReadCacheBudget;
  readonly blockPool: BlockPool;
  readonly tailBudget: TailBudget;
  readonly budget: DiskBudget;
  /** The message logs with appends that are not flushed. */
  readonly unflushed: Set<{ readonly unflushed: Offset; readonly makesFiles: boolean }>;
  /** The directories of the channels that were read or changed since the last maintenance. */
  readonly used: Set<string>;
  /** The disk was almost full at its last measurement, so files are not preallocated. */
  isLowOnSpace: boolean;
  /** When a flushed log last got a message. */
  writtenAt: Millis;
  /** No slice has more bytes. */
  largestSlice: number;
  /** The files `.first` and `.sparse` that channels lack. A purge or a compaction creates them for good. */
  missingMarkers: number;
  /** Provides the space for the steps that free space: see `space_reserve.ts`. */
  reserve: {
    readonly available: number;
    lend(bytes: number, step: () => Promise<void>): Promise<void>;
    makeFree(bytes: number): boolean;
    spend(failure: Error): boolean;
  };
  /** Wall time, refreshed about once per second. Used for the age of slices. */
  tick: Nanos;
  /** What recovery evicts by age. */
  expiredUpTo: ExpiredUpTo;
  /**
   * The previous run did not close the store. Unsynced file tails may be truncated, and data that can be read may not
   * be durable yet.
   */
  unclean: boolean;
  /** Each channel's contents at the last clean shutdown; `undefined` if unknown. */
  known: ReadonlyMap<string, KnownChannel> | undefined;
  /** Archive scripts that are running. */
  readonly scripts: Set<Promise<void>>;
}

/** Joins a directory and a name into a path. */
export function join(directory: string, name: string): string {
  return directory.endsWith("/") ? directory + name : `${directory}/${name}`;
}
