/**
 * The write-ahead log of a standalone server: one fdatasync makes the appends to any number of store files durable.
 * Knows paths, offsets and bytes; a replay also knows how records are framed.
 * Must not know what a record says.
 */
export { guardedFiles } from "./guarded_files.ts";
export { replayLog } from "./replay.ts";
export { SEGMENT_NAMES } from "./segment.ts";
export { type Append, WriteAheadLog } from "./write_ahead_log.ts";
