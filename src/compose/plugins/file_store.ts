/** Options → a store in files. */
import { bufferSizes } from "../../protocol/buffer_sizes.ts";
import { millisFromNanos } from "../../protocol/units.ts";
import type { StorePlugin } from "../registry.ts";
import { openFileStore } from "../../store/file/mod.ts";
import { inspectNode } from "../../store/file/inspect.ts";
import { durableStoreLimits } from "./store_limits.ts";

/** How far the files of a cluster's node may be behind what it was told to keep. */
const FLUSH_LAG = 250;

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
      // Readers at several places in a channel have some of it each.
      readBufferSize: Math.min(file.readBufferSize, readCaches / 8),
      // The cluster's log keeps what is not in the files yet.
      flushLag: clustered ? FLUSH_LAG : 0,
      replicated: clustered,
    }, { files, clock, random, log, commands });
  },
};
