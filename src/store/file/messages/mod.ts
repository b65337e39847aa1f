/**
 * A channel's messages in slices, the newest also in memory: appended, read, evicted.
 * Knows the data and index files of a slice, and the marker files beside them.
 * Must not know what a start after a crash finds, or other channels.
 */
export { readEntries } from "./index_reader.ts";
export { MessageHead } from "./message_head.ts";
export { FileMessageLog } from "./message_log.ts";
export { OVERHEAD, Slice } from "./slice.ts";
export { setFilesAside, sliceFiles } from "./slice_files.ts";
export { readRun } from "./slice_reader.ts";
export { SYNCED_AT_ONCE } from "./tail.ts";
