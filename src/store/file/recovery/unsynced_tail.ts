/**
 * Repairs a flush that a power loss interrupted. Messages and index entries may be fsynced concurrently, so either may
 * be on disk without the other. Such messages were never acknowledged; entries without messages are truncated.
 */
import type { OpenFile } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import type { Offset } from "../../../protocol/units.ts";
import type { FileContext } from "../context.ts";
import { ENTRY_SIZE, ENTRY_WORDS, entryOffset, HEADER_SIZE, SIZE, VERSION_SIZE } from "../format/mod.ts";
import { endsUnsynced } from "./record_recovery.ts";
import { readEntries, readRun, type Slice, SYNCED_AT_ONCE } from "../messages/mod.ts";

/** The number of entries, and of message bytes, per read. */
const ENTRIES_PER_READ = 4096;
const BYTES_PER_READ = 1024 * 1024;

/**
 * Truncates the entries of the last flush whose messages are missing, and returns whether there were any.
 * `slice.flushed` must match the index.
 */
export function cutUnsynced(slice: Slice, context: FileContext): boolean {
  for (let record = windowStart(slice); record < slice.flushed.records;) {
    const entries = readEntries(slice, record, ENTRIES_PER_READ, undefined);
    try {
      record += readRun(slice, entries, BYTES_PER_READ, context.checksum).count;
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      const start = entryOffset(entries.words, 0);
      const { file } = slice.data;
      if (!endsUnsynced(file, start + HEADER_SIZE + entries.words[SIZE]!) && !startsUnsynced(file, start)) {
        // Other corruption is reported when the message is read.
        record++;
        continue;
      }
      context.ports.log.warn(
        `File "${slice.data.path}" lacks the last ${
          slice.flushed.records - record
        } messages of "${slice.index.path}", which were never synced: they are dropped`,
      );
      slice.index.file.truncate(VERSION_SIZE + record * ENTRY_SIZE);
      slice.index.syncNow();
      return true;
    }
  }
  return false;
}

/** Pages reach the disk in any order, so a record may lack its header and have its end. */
function startsUnsynced(file: OpenFile, start: Offset): boolean {
  const header = new Uint8Array(HEADER_SIZE);
  file.readAt(header, start);
  return header.every((byte) => byte === 0);
}

/** The first record that may belong to the last flush. */
function windowStart(slice: Slice): number {
  if (slice.end <= SYNCED_AT_ONCE) return 0;
  let record = slice.flushed.records;
  while (record > 0) {
    const count = Math.min(ENTRIES_PER_READ, record);
    const { words } = readEntries(slice, record - count, count, undefined);
    for (let i = count - 1; i >= 0; i--, record--) {
      if (entryOffset(words, i * ENTRY_WORDS) < slice.end - SYNCED_AT_ONCE) return record;
    }
  }
  return 0;
}
