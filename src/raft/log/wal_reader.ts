/** Reads entries from a segment. Adjacent records share one read, and every record is verified. */
import { FileFailed, type OpenFile } from "../../ports/files.ts";
import { holdsEntry, RECORD_HEADER, recordSize } from "./wal_format.ts";
import type { WalIndex } from "./wal_index.ts";

/** Limits one read, unless its first record is larger, because a view of one payload retains the whole buffer. */
const RUN_BYTES = 256 * 1024;
/** A gap up to this size between two records, such as marks, is read along with them. */
const MAX_GAP = 1024;

/**
 * Returns the stored payloads of the adjacent entries in `[from, to)` that fit into `maxBytes`, but at least one, as
 * views of one buffer. Stops before a corrupt entry. Throws FileFailed if the first entry is corrupt or unreadable.
 */
export function readRun(file: OpenFile, index: WalIndex, from: number, to: number, maxBytes: number): Uint8Array[] {
  const start = index.offset(from) - RECORD_HEADER;
  const count = runLength(index, from, to, maxBytes);
  const bytes = new Uint8Array(endOf(index, from + count - 1) - start);
  const got = file.readAt(bytes, start);
  const payloads: Uint8Array[] = [];
  for (let at = from; at < from + count; at++) {
    const payload = index.offset(at) - start;
    const length = index.length(at);
    const end = payload + recordSize(length) - RECORD_HEADER;
    // A record may have been corrupted since the log was opened, and must not be replicated as valid.
    if (end > got || !holdsEntry(bytes, payload - RECORD_HEADER, end, at, index.term(at)!)) {
      if (at > from) break;
      throw new FileFailed("other", file.path, `entry ${at} of the cluster log is corrupt in ${file.path}`);
    }
    payloads.push(bytes.subarray(payload, payload + length));
  }
  return payloads;
}

function runLength(index: WalIndex, from: number, to: number, maxBytes: number): number {
  const segment = index.segment(from);
  const start = index.offset(from) - RECORD_HEADER;
  let end = endOf(index, from);
  let size = end - start;
  let next = from + 1;
  for (; next < to && index.segment(next) === segment; next++) {
    const gap = index.offset(next) - RECORD_HEADER - end;
    size += recordSize(index.length(next));
    if (gap < 0 || gap > MAX_GAP || size > maxBytes || endOf(index, next) - start > RUN_BYTES) break;
    end = endOf(index, next);
  }
  return next - from;
}

/** Returns the offset at which an entry's record ends. */
function endOf(index: WalIndex, at: number): number {
  return index.offset(at) - RECORD_HEADER + recordSize(index.length(at));
}
