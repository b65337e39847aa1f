/** What precedes the recovery of a file store: its root directory, and the components that all its channels share. */
import { FileFailed } from "../../ports/files.ts";
import { NONE_EXPIRED } from "../../protocol/elapsed_time.ts";
import { StoreFailed } from "../../ports/store.ts";
import { diskBudget } from "../../protocol/disk_budget.ts";
import { BlockPool } from "./block_pool.ts";
import { type FileContext, type FileStorePorts, join } from "./context.ts";
import { Directories, DiskWriter, OpenFiles } from "./disk/mod.ts";
import type { FileStoreOptions } from "./file_store_options.ts";
import { Checksum } from "./format/mod.ts";
import { TailBudget } from "./tail_budget.ts";
import { ReadCacheBudget } from "./read_cache_budget.ts";
import { guardedFiles, WriteAheadLog } from "./wal/mod.ts";

/** Marks that the last startup was allowed to truncate torn files. */
const TRUNCATE_MARK = ".truncate.lck";
/** The block pool scales with the read caches, which follow the memory limit, down to this size. */
const MIN_POOL_BYTES = 1024 * 1024;

export function createContext(all: FileStoreOptions, given: FileStorePorts): FileContext {
  const writer = new DiskWriter(
    all.sync,
    given.clock,
    all.replicated ? undefined : () => openFiles.probe(all.directory),
  );
  writer.hasLog = all.walSegmentSize > 0 && all.sync && !all.replicated;
  const root = join(all.directory, "");
  const budget = diskBudget(given.files.space?.(all.directory)?.size || undefined);
  const wal = writer.hasLog
    ? new WriteAheadLog({ ...given, writer, root, segmentSize: Math.min(all.walSegmentSize, budget.logSegment) })
    : undefined;
  const ports = wal === undefined ? given : { ...given, files: guardedFiles(given.files, wal) };
  // Half of the process's file descriptors are reserved for connections.
  const openLimit = all.fileDescriptorsLimit > 0 ? all.fileDescriptorsLimit : Math.floor(ports.files.openLimit / 2);
  const openFiles: OpenFiles = new OpenFiles(ports.files, openLimit);
  return {
    options: all,
    ports,
    checksum: new Checksum(all.crcPolynomial),
    openFiles,
    directories: new Directories(ports.files, all.sync),
    writer,
    wal,
    cacheBudget: new ReadCacheBudget(all.readCacheBytes),
    tailBudget: new TailBudget(all.readCacheBytes + Math.min(all.readCacheBytes, MIN_POOL_BYTES)),
    blockPool: new BlockPool(Math.max(MIN_POOL_BYTES, all.readCacheBytes / 16)),
    budget,
    unflushed: new Set(),
    used: new Set(),
    isLowOnSpace: false,
    writtenAt: ports.clock.now(),
    largestSlice: 0,
    missingMarkers: 0,
    reserve: { available: Infinity, lend: (_, step) => step(), makeFree: () => false, spend: () => false },
    tick: ports.clock.wall(),
    expiredUpTo: NONE_EXPIRED,
    unclean: false,
    known: undefined,
    scripts: new Set(),
  };
}

/** Throws FileFailed, or StoreFailed `refused` if truncation is allowed for the second time in a row. */
export function prepareRoot(options: FileStoreOptions, ports: FileStorePorts): void {
  makeRoot(options, ports);
  markTruncation(options, ports);
}

/** Creates the root directory and its parents durably. */
function makeRoot({ directory, sync, replicated }: FileStoreOptions, { files }: FileStorePorts): void {
  const parents: string[] = [];
  for (let path = directory.replace(/\/+$/, ""); path !== "" && path !== "." && !files.exists(path);) {
    const cut = path.lastIndexOf("/");
    path = cut < 0 ? "." : path.slice(0, cut);
    parents.push(path === "" ? "/" : path);
  }
  files.makeDirectory(directory);
  if (sync || replicated) { for (const path of parents) files.syncDirectory(path); }
}

function markTruncation(options: FileStoreOptions, { files }: FileStorePorts): void {
  const mark = join(options.directory, TRUNCATE_MARK);
  if (!options.truncateUnexpectedEof) return files.remove(mark);
  try {
    files.open(mark, { mode: "new" }).close();
  } catch (error) {
    if (!(error instanceof FileFailed && error.code === "exists")) throw error;
    throw new StoreFailed(
      "refused",
      "file store should not be opened consecutively with the TruncateUnexpectedEOF option set to true",
    );
  }
}
