/** Rebuilds corrupt index entries from the data file. */
import type { Offset, Sequence } from "../../../protocol/units.ts";
import {
  type Checksum,
  CRC,
  ENTRY_SIZE,
  ENTRY_WORDS,
  entryEnd,
  entryOffset,
  entrySequence,
  HEADER_SIZE,
  nextRecord,
  placeEntry,
  RecordScanner,
  sealEntry,
  VERSION_SIZE,
} from "../format/mod.ts";
import { MessageHead } from "./message_head.ts";
import type { Slice } from "./slice.ts";

/**
 * Rebuilds, writes and returns the corrupt entry of `record`, and repairs the corrupt entries directly before it. If
 * the message is corrupt too, its entry covers the bytes between its neighbours. Throws FileFailed.
 */
export function repairEntry(slice: Slice, record: number, checksum: Checksum): Uint32Array {
  const entry = new Uint32Array(ENTRY_WORDS);
  let first = record;
  while (first > 0 && !readSound(slice, first - 1, entry, checksum)) first--;
  let last = first === 0 ? slice.first - 1 : entrySequence(entry, 0);
  let from = first === 0 ? VERSION_SIZE : entryEnd(entry, 0);
  const next = new Uint32Array(ENTRY_WORDS);
  const message = new MessageHead();
  for (let at = first; at <= record; at++) {
    const until = readSound(slice, at + 1, next, checksum) ? entryOffset(next, 0) : slice.flushed.end;
    const begin = find(slice, from, until, last + 1, message, checksum);
    if (begin < until && (message.sequence === last + 1 || !slice.contiguous)) message.describe(entry, 0, begin);
    // An unreadable message keeps the timestamp of the previous entry.
    else placeEntry(entry, 0, last + 1, from, Math.max(0, begin - from - HEADER_SIZE));
    sealEntry(entry, 0, checksum);
    slice.replaceEntry(at, entry);
    last = entrySequence(entry, 0);
    from = entryEnd(entry, 0);
  }
  return entry;
}

/** Returns the offset of the next valid message at or above `wanted` and parses it into `message`; `until` if none. */
function find(
  { data: { file } }: Slice,
  from: Offset,
  until: Offset,
  wanted: Sequence,
  message: MessageHead,
  checksum: Checksum,
): Offset {
  for (let at: Offset | undefined = from; at !== undefined && at < until;) {
    const scanner = new RecordScanner(file, false, checksum, at);
    const isWhole = scanner.next() === "record" &&
      message.tryRead(scanner.bytes, scanner.start, scanner.start + scanner.size);
    if (isWhole && message.sequence >= wanted) return at;
    at = nextRecord(file, at + 1, false, checksum, until);
  }
  return until;
}

/** Reads one entry; `false` if it is corrupt or not there. */
function readSound(slice: Slice, record: number, into: Uint32Array, checksum: Checksum): boolean {
  if (record >= slice.flushed.records) return false;
  const read = slice.index.file.readAt(new Uint8Array(into.buffer), VERSION_SIZE + record * ENTRY_SIZE);
  return read === ENTRY_SIZE && checksum.ofEntry(into, 0) === into[CRC];
}
