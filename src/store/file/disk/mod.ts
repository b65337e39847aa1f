/**
 * Disk I/O of the file store: the cache of open files, fsync scheduling and flush ordering.
 * Knows the Files port, and that every file begins with its version.
 * Must not know messages or subscriptions.
 */
export { DelayedFlush } from "./delayed_flush.ts";
export { Directories, type Syncable } from "./directories.ts";
export { diskFailure } from "./disk_failure.ts";
export { DiskWriter, type WriteSteps } from "./disk_writer.ts";
export { type Flushable, FlushQueue } from "./flush_queue.ts";
export { type FileHandle, OpenFiles } from "./open_files.ts";
export { Slots } from "./slots.ts";
