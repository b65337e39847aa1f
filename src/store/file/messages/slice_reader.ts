/** Reads and verifies messages from a slice's data file. */
import { MessagesUnreadable } from "../../../ports/store.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { WORDS } from "../../memory/mod.ts";
import {
  type Checksum,
  crcProblem,
  ENTRY_WORDS,
  entryEnd,
  entryOffset,
  entrySequence,
  HEADER_SIZE,
  MAX_PAYLOAD,
  SIZE,
} from "../format/mod.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";
import type { Entries } from "./index_reader.ts";
import { MessageHead } from "./message_head.ts";
import { type Slice, SliceBlock } from "./slice.ts";
import { SparseBlock } from "./sparse_block.ts";

/**
 * Reads a run of messages that begins with the entry of record `entries.record`, as many as are adjacent in the file
 * and fit in `maxBytes` bytes, but at least one. Ends early before a corrupt one; throws MessagesUnreadable if that is the
 * first.
 */
export function readRun(slice: Slice, entries: Entries, maxBytes: number, checksum: Checksum | undefined): SliceBlock {
  const { words } = entries;
  const base = entryOffset(words, 0);
  const count = runLength(entries, base, maxBytes);
  const runEnd = entryEnd(words, (count - 1) * ENTRY_WORDS);
  // An fstat costs as much as six reads, and a short read reveals a truncated file too.
  const end = runEnd <= slice.end ? runEnd : Math.min(runEnd, slice.data.file.size());
  checkBounds(slice, words, end);
  const data = new Uint8Array(end - base);
  const read = slice.data.file.readAt(data, base);
  checkBounds(slice, words, base + read);
  const problemOf = (i: number) => recordProblem(data, read, base, words, i * ENTRY_WORDS, checksum);
  let good = 0;
  let problem: string | undefined;
  while (good < count && (problem = problemOf(good)) === undefined) good++;
  if (good === 0) {
    let bad = 1;
    while (bad < count && problemOf(bad) !== undefined) bad++;
    throw unreadable(problem!, slice, words, entrySequence(words, (bad - 1) * ENTRY_WORDS));
  }
  const first = entrySequence(words, 0);
  const hasGaps = entrySequence(words, (good - 1) * ENTRY_WORDS) !== first + good - 1;
  const block = new (hasGaps ? SparseBlock : SliceBlock)(slice, entries.record, first, base, data, words);
  block.count = block.writtenEntries = good;
  block.end = block.writtenData = entryEnd(words, (good - 1) * WORDS) - base;
  return block;
}

function checkBounds(slice: Slice, words: Uint32Array, fileSize: Offset): void {
  if (words[SIZE]! > MAX_PAYLOAD) throw unreadable(`record of ${words[SIZE]} bytes`, slice, words);
  if (entryEnd(words, 0) <= fileSize) return;
  const problem = entryOffset(words, 0) >= fileSize ? "EOF" : "unexpected EOF";
  throw unreadable(problem, slice, words, slice.flushed.last);
}

function runLength(entries: Entries, base: Offset, maxBytes: number): number {
  const { words } = entries;
  let end = entryEnd(words, 0);
  let count = 1;
  for (; count < entries.count; count++) {
    const at = count * ENTRY_WORDS;
    const next = entryEnd(words, at);
    if (entryOffset(words, at) < end || next - base > maxBytes) break;
    end = next;
  }
  return count;
}

/** What is wrong with the record of the entry at word `at`; `bytes[0, length)` is the data file from `base` on. */
function recordProblem(
  bytes: Uint8Array,
  length: number,
  base: Offset,
  words: Uint32Array,
  at: number,
  checksum: Checksum | undefined,
): string | undefined {
  const start = entryOffset(words, at) - base;
  const size = words[at + SIZE]!;
  if (start + HEADER_SIZE > length) return start >= length ? "EOF" : "unexpected EOF";
  const stored = readU32(bytes, start);
  const sizeProblem = stored === size ? undefined : `expected size to be ${size}, got ${stored}`;
  if (start + HEADER_SIZE + size > length) return sizeProblem ?? "unexpected EOF";
  if (checksum === undefined) {
    return sizeProblem ?? contentProblem(bytes, start + HEADER_SIZE, size, entrySequence(words, at));
  }
  const expected = readU32(bytes, start + 4);
  const computed = checksum.of(bytes, start + HEADER_SIZE, start + HEADER_SIZE + size);
  // If the checksum matches, a wrong size field is harmless: the index entry has the size.
  return expected === computed ? undefined : sizeProblem ?? crcProblem(expected, computed);
}

/** Without checksums the bytes may not be a message at all, and callers cannot handle malformed ones. */
function contentProblem(bytes: Uint8Array, start: Offset, size: number, sequence: Sequence): string | undefined {
  const head = new MessageHead();
  if (!head.tryRead(bytes, start, start + size)) return "no message";
  return head.sequence === sequence ? undefined : `expected message ${sequence}, got ${head.sequence}`;
}

/** The error for the messages from the first entry up to `to`. Its text begins with the Go server's. */
function unreadable(
  problem: string,
  slice: Slice,
  words: Uint32Array,
  to = entrySequence(words, 0),
): MessagesUnreadable {
  const place = `file "${slice.data.path}", offset ${entryOffset(words, 0)}`;
  return new MessagesUnreadable(entrySequence(words, 0), to, `${problem} (${place})`);
}
