/** Options → a store in files. */
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import { STORE_RESERVE_MAX } from "../../protocol/disk_budget.ts";
import { millisFromNanos } from "../../protocol/units.ts";
import type { StorePlugin } from "../registry.ts";
import { openFileStore } from "../../store/file/mod.ts";
import { inspectNode } from "../../store/file/inspect.ts";
import { durableStoreLimits } from "../wiring/store_limits.ts";

/** How long a cluster node may delay flushing its files, in milliseconds. */
const FLUSH_LAG = 250;
/** The size of each of the two files of a standalone server's write-ahead log. */
const WAL_SEGMENT_SIZE = 4 * 1024 * 1024;

export const fileStore: StorePlugin = {
  disownment: ({ streaming: { dir } }) => `remove ${dir}/server.dat`,
  nodeOf: ({ streaming: { dir, file } }, { files }) => inspectNode(files, dir, file.crcPolynomial),
  async open(options, system) {
    const { files, clock, random, log, commands } = system;
    const { dir: directory, cluster: { clustered, sync = true } } = options.streaming;
    const { sliceMaxAge, syncOnFlush, ...file } = options.streaming.file;
    const { readCaches } = bufferSizes(system.usage?.().memoryLimit);
    return openFileStore({
      ...file,
      limits: await durableStoreLimits(options, system),
      directory,
      sync: clustered ? sync : syncOnFlush,
      sliceMaxAge: millisFromNanos(sliceMaxAge),
      readCacheBytes: readCaches,
      // Readers at different positions of a channel each need a share of the cache.
      readBufferSize: Math.min(file.readBufferSize, readCaches / 8),
      // The Raft log holds what has not been flushed.
      flushLag: clustered ? FLUSH_LAG : 0,
      replicated: clustered,
      reserveBytes: STORE_RESERVE_MAX,
      // The standby that takes over a shared store may be of a release that cannot replay the log.
      walSegmentSize: options.streaming.ftGroup === "" ? WAL_SEGMENT_SIZE : 0,
    }, { files, clock, random, log, commands });
  },
};
