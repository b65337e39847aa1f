/** Overwrites a message in place, to repair it or to erase its content. */
import { FileFailed } from "../../../ports/files.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { eraseContent } from "../../../protocol/messages/erased_message.ts";
import type { Nanos, Offset, Sequence } from "../../../protocol/units.ts";
import { Malformed } from "../../../protocol/bytes/varint.ts";
import { MessageBlock, MsgStamp, storedSize } from "../../memory/mod.ts";
import { HEADER_SIZE, SIZE, writeHeader } from "../format/mod.ts";
import type { EntryFinder } from "./entry_finder.ts";
import type { Slice } from "./slice.ts";

/** Returns `false` if the slice has no such message, its length differs, or the write fails. It then stays corrupt. */
export function rewriteMessage(
  slice: Slice,
  entries: EntryFinder,
  sequence: Sequence,
  time: Nanos,
  fields: Uint8Array,
  start: Offset,
  end: Offset,
): boolean {
  const stamp = new MsgStamp();
  stamp.set(time);
  const block = new MessageBlock(sequence, 0);
  block.reserve(HEADER_SIZE + storedSize(sequence, stamp, end - start));
  const size = block.append(HEADER_SIZE, stamp, fields, start, end);
  writeHeader(block.data, 0, 0, size, slice.checksum);
  try {
    if (!entries.find(slice, sequence) || entries.sequence !== sequence) return false;
    if (size !== entries.words[entries.at + SIZE]) return false;
    slice.replaceRecord(sequence, entries.offset, block.data.subarray(0, block.end));
  } catch (error) {
    if (error instanceof FileFailed || error instanceof StoreFailed) return false;
    throw error;
  }
  return true;
}

/** Overwrites a message with an empty one of the same length, durably if `sync`. Returns the error if that fails. */
export function eraseMessage(slice: Slice, entries: EntryFinder, sequence: Sequence, sync: boolean): Error | undefined {
  const { data } = slice;
  try {
    if (entries.find(slice, sequence) && entries.sequence === sequence) {
      const size = entries.words[entries.at + SIZE]!;
      const record = new Uint8Array(HEADER_SIZE + size);
      data.file.readAt(record, entries.offset);
      eraseContent(record, HEADER_SIZE, record.length);
      writeHeader(record, 0, 0, size, slice.checksum);
      data.unsynced = true;
      data.file.writeAt(record, entries.offset);
    }
    if (sync) data.syncNow();
    return undefined;
  } catch (error) {
    if (error instanceof FileFailed || error instanceof StoreFailed || error instanceof Malformed) return error;
    throw error;
  }
}
