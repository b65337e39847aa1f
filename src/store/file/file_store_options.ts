/** The options of a file store, their defaults and their checks. */
import { StoreFailed } from "../../ports/store.ts";
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import type { Millis } from "../../protocol/units.ts";
import { IEEE } from "./format/mod.ts";

export interface FileStoreOptions {
  /** The root directory. It is created, with its parents, if missing. */
  readonly directory: string;
  /** Whether `subs.dat` and `clients.dat` are compacted. */
  readonly compact: boolean;
  /** The percentage of dead records that triggers compaction; at least 1. */
  readonly compactFragmentation: number;
  /** The minimum number of seconds between two compactions of a file; at least 1. */
  readonly compactInterval: number;
  /** Files with fewer bytes are not compacted; 0: no minimum. */
  readonly compactMinSize: number;
  /** The size of the write buffer in bytes. Beyond it, data is written before the next flush. */
  readonly bufferSize: number;
  /** Whether checksums are checked on reading. */
  readonly crc: boolean;
  /** Polynomial in reversed form, 1 to 0xffffffff. */
  readonly crcPolynomial: number;
  /** Whether a flush includes an fsync. */
  readonly sync: boolean;
  /**
   * The size of each of the two files of the write-ahead log, through which small flushes share one fsync; 0: no log. It needs
   * `sync`, and a cluster node has its Raft log instead.
   */
  readonly walSegmentSize: number;
  /** The part of the reserve that is for the records of acks, purges and deletions; 0: no reserve at all. */
  readonly reserveBytes: number;
  /** A slice is closed at this many messages; 0: no such limit. With all three 0 the channel's limits decide. */
  readonly sliceMaxMessages: number;
  /** A slice is closed at this size in bytes. */
  readonly sliceMaxBytes: number;
  /** A slice is closed when its first message is this old. */
  readonly sliceMaxAge: Millis;
  /** Called with channel, data file and index file when a slice is no longer needed. Empty: files are removed. */
  readonly sliceArchiveScript: string;
  /** The soft limit on open files; 0: half of the process's limit. */
  readonly fileDescriptorsLimit: number;
  /** How many channels are recovered concurrently; at least 1. */
  readonly parallelRecovery: number;
  /** Whether a torn last record is truncated instead of failing recovery. Not allowed in two consecutive startups. */
  readonly truncateUnexpectedEof: boolean;
  /** The maximum read-ahead in bytes; 0 disables it. */
  readonly readBufferSize: number;
  /** The combined size of the read caches of all channels, in bytes. */
  readonly readCacheBytes: number;
  /** The interval of the background fsync of unsynced data; 0 or less: never. */
  readonly autoSync: Millis;
  /** How long flushes of messages are deferred while the Raft log covers them; 0: not deferred. */
  readonly flushLag: Millis;
  /**
   * The store belongs to a cluster node. Evictions are persisted, so that recovery restores the same first sequence
   * under any limits and can tell eviction from data loss. Unusable files are reported instead of failing recovery.
   */
  readonly replicated: boolean;
}

/** The defaults of all options except the directory. */
export const defaultFileStoreOptions: Omit<FileStoreOptions, "directory"> = {
  compact: true,
  compactFragmentation: 50,
  compactInterval: 300,
  compactMinSize: 1024 * 1024,
  bufferSize: 2 * 1024 * 1024,
  crc: true,
  crcPolynomial: IEEE,
  sync: true,
  walSegmentSize: 0,
  reserveBytes: 0,
  sliceMaxMessages: 0,
  sliceMaxBytes: 64 * 1024 * 1024,
  sliceMaxAge: 0,
  sliceArchiveScript: "",
  fileDescriptorsLimit: 0,
  parallelRecovery: 1,
  truncateUnexpectedEof: false,
  readBufferSize: 2 * 1024 * 1024,
  readCacheBytes: bufferSizes().readCaches,
  autoSync: 60_000,
  flushLag: 0,
  replicated: false,
};

/** Throws StoreFailed `refused`, with the Go server's text, for the first invalid option. */
export function checkFileStoreOptions(options: FileStoreOptions): void {
  const refuseUnless = (right: boolean, text: string) => {
    if (!right) throw new StoreFailed("refused", text);
  };
  refuseUnless(options.directory !== "", "for FILE stores, root directory must be specified");
  refuseUnless(options.bufferSize >= 0, "buffer size value must be a positive number");
  refuseUnless(options.compactFragmentation >= 1, "compact fragmentation value must at least be 1");
  refuseUnless(options.compactInterval >= 1, "compact interval value must at least be 1 seconds");
  refuseUnless(options.compactMinSize >= 0, "compact minimum file size value must be a positive number");
  refuseUnless(
    options.crcPolynomial >= 1 && options.crcPolynomial <= 0xffffffff,
    "crc polynomial should be between 1 and 4294967295",
  );
  refuseUnless(
    options.sliceMaxMessages >= 0 && options.sliceMaxBytes >= 0 && options.sliceMaxAge >= 0,
    "slice max values must be positive numbers",
  );
  refuseUnless(options.fileDescriptorsLimit >= 0, "file descriptor limit must be a positive number");
  refuseUnless(options.parallelRecovery >= 1, "parallel recovery value must be at least 1");
  refuseUnless(options.readBufferSize >= 0, "read buffer size value must be a positive number");
}
