/** Recovers one slice. Its index is trusted if it is valid and matches the last message, and is rebuilt otherwise. */
import type { OpenFile } from "../../../ports/files.ts";
import { Malformed } from "../../../protocol/bytes/varint.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { entryTime } from "../../memory/mod.ts";
import {
  type Checksum,
  CRC,
  crcProblem,
  ENTRY_SIZE,
  ENTRY_WORDS,
  entryBytes,
  entryOffset,
  entrySequence,
  HEADER_SIZE,
  isZeroEntry,
  RecordScanner,
  sealEntry,
  SIZE,
  TIME_HIGH,
  TIME_LOW,
  VERSION_SIZE,
} from "../format/mod.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";
import type { FileContext } from "../context.ts";
import { MessageHead, OVERHEAD, type Slice } from "../messages/mod.ts";
import { type CorruptMessage, findMessages } from "./message_search.ts";
import { Unreadable } from "./record_recovery.ts";
import { cutUnsynced } from "./unsynced_tail.ts";

/** Entries read at a time. */
const ENTRIES_PER_READ = 8192;

/**
 * Recovers a slice and returns the corrupt messages found in it. `hadIndex`: its index file existed. `newest`: it was
 * the append target. On Unreadable the index is removed, so that the next startup rebuilds it.
 */
export function recoverSlice(
  slice: Slice,
  hadIndex: boolean,
  newest: boolean,
  context: FileContext,
): readonly CorruptMessage[] {
  const index = slice.index.file;
  const corrupt: CorruptMessage[] = [];
  try {
    const problem = hadIndex ? readIndex(slice, index, context, newest && context.unclean, corrupt) : undefined;
    if (problem !== undefined) {
      context.ports.log.error(
        `Error with index file "${index.path}": ${problem}. Truncating and recovering from data file`,
      );
      index.truncate(VERSION_SIZE);
    }
    if (problem !== undefined || slice.records === 0) corrupt.push(...rebuild(slice, context));
    slice.physicalEnd = slice.data.file.size();
    slice.recovered(slice.index.file.size());
    slice.data.unsynced = slice.index.unsynced = context.unclean;
    return corrupt;
  } catch (error) {
    if (error instanceof Unreadable) {
      slice.index.close();
      context.ports.files.remove(slice.index.path);
    }
    throw error;
  }
}

/** Reads the index and returns its problem, if any. If only the last message is corrupt, adds that to `corrupt`. */
function readIndex(
  slice: Slice,
  index: OpenFile,
  context: FileContext,
  crashed: boolean,
  corrupt: CorruptMessage[],
): string | undefined {
  const checksum = context.options.crc ? context.checksum : undefined;
  const size = index.size();
  const words = new Uint32Array(
    Math.min(ENTRIES_PER_READ, Math.ceil((size - VERSION_SIZE) / ENTRY_SIZE)) * ENTRY_WORDS,
  );
  const bytes = new Uint8Array(words.buffer);
  const summary = new Summary();
  let wasCut = false;
  for (let at = VERSION_SIZE; at < size;) {
    const read = index.readAt(bytes, at);
    const whole = Math.floor(read / ENTRY_SIZE);
    const good = checksum?.firstWrongEntry(words, whole) ?? firstZero(words, whole);
    const taken = summary.add(words, good);
    if (taken < good) return `sequence ${entrySequence(words, taken * ENTRY_WORDS)} follows ${summary.last}`;
    if (good < whole) {
      const word = good * ENTRY_WORDS;
      const from = at + good * ENTRY_SIZE;
      // Truncating a file costs more than all the rest of its recovery, and the next append would preallocate it again.
      const isPreallocated = crashed && at + read === size && isZero(bytes.subarray(from - at, read));
      if (isPreallocated && !context.isLowOnSpace) break;
      if (isZeroEntry(words, word)) index.truncate(from);
      else if (crashed && summary.records > 0 && !entryFollows(index, from, checksum!)) wasCut = cut(index, from);
      else return crcProblem(words[word + CRC]!, checksum!.ofEntry(words, word));
      break;
    }
    if (whole * ENTRY_SIZE !== read) {
      if (!crashed || summary.records === 0) return "unexpected EOF";
      wasCut = cut(index, at + whole * ENTRY_SIZE);
      break;
    }
    if (read === 0) break;
    at += read;
  }
  summary.applyTo(slice);
  if (wasCut && extend(slice, index, context)) return readIndex(slice, index, context, crashed, corrupt);
  if (crashed && slice.records > 0) {
    slice.flushed = slice.extent;
    if (cutUnsynced(slice, context)) return readIndex(slice, index, context, crashed, corrupt);
  }
  return verifyLast(slice, summary, context, corrupt);
}

/** Truncates the index durably, so that the old entries cannot reappear in place of new ones. */
function cut(index: OpenFile, at: Offset): true {
  index.truncate(at);
  index.syncNow();
  return true;
}

/** Adds entries for the messages that follow the last listed one in the data file; `false` if there are none. */
function extend(slice: Slice, index: OpenFile, context: FileContext): boolean {
  const scanner = new RecordScanner(slice.data.file, false, context.checksum, slice.end);
  const words = new Uint32Array(ENTRY_WORDS);
  const message = new MessageHead();
  let records = slice.records;
  while (scanner.next() === "record") {
    try {
      message.read(scanner.bytes, scanner.start, scanner.start + scanner.size);
    } catch {
      break;
    }
    if (message.sequence !== slice.last + 1 + records - slice.records) break;
    message.describe(words, 0, scanner.at);
    sealEntry(words, 0, context.checksum);
    index.writeAt(entryBytes(words, 0, 1), VERSION_SIZE + records++ * ENTRY_SIZE);
  }
  if (records === slice.records) return false;
  index.syncNow();
  return true;
}

/** Whether a valid entry follows the invalid one at `at`, which is then corrupt rather than merely unsynced. */
function entryFollows(index: OpenFile, at: Offset, checksum: Checksum): boolean {
  const words = new Uint32Array(ENTRIES_PER_READ * ENTRY_WORDS);
  const bytes = new Uint8Array(words.buffer);
  for (let read = index.readAt(bytes, at += ENTRY_SIZE); read >= ENTRY_SIZE; read = index.readAt(bytes, at += read)) {
    for (let i = 0; i < Math.floor(read / ENTRY_SIZE); i++) {
      if (checksum.ofEntry(words, i * ENTRY_WORDS) === words[i * ENTRY_WORDS + CRC]) return true;
    }
  }
  return false;
}

function isZero(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) if (bytes[i] !== 0) return false;
  return true;
}

/** The number of the first of `count` entries that is all zeros; `count` if there is none. */
function firstZero(words: Uint32Array, count: number): number {
  for (let i = 0; i < count; i++) if (isZeroEntry(words, i * ENTRY_WORDS)) return i;
  return count;
}

/** Aggregates the entries of a slice without allocating a BigInt for each. */
class Summary {
  records = 0;
  bytes = 0;
  first: Sequence = 0;
  last: Sequence = 0;
  lastOffset: Offset = 0;
  lastSize = 0;
  ordered = true;
  // Timestamps as 32-bit halves: the first, the last and the greatest.
  #firstLow = 0;
  #firstHigh = 0;
  #low = 0;
  #high = 0;
  #latestLow = 0;
  #latestHigh = 0;

  /**
   * Adds up to `count` entries while their sequences ascend, and returns how many. The loop uses only locals, because
   * it runs once per stored message.
   */
  add(words: Uint32Array, count: number): number {
    if (count === 0) return 0;
    if (this.records === 0) this.#begin(words);
    let { last, bytes, ordered } = this;
    let low = this.#low;
    let high = this.#high;
    let latestLow = this.#latestLow;
    let latestHigh = this.#latestHigh;
    let i = 0;
    for (let at = 0; i < count; i++, at += ENTRY_WORDS) {
      const sequence = entrySequence(words, at);
      if (sequence <= last) break;
      last = sequence;
      bytes += words[at + SIZE]! + OVERHEAD;
      const nextLow = words[at + TIME_LOW]!;
      const nextHigh = words[at + TIME_HIGH]! | 0;
      if (nextHigh < high || (nextHigh === high && nextLow < low)) ordered = false;
      else if (nextHigh > latestHigh || (nextHigh === latestHigh && nextLow > latestLow)) {
        latestLow = nextLow;
        latestHigh = nextHigh;
      }
      low = nextLow;
      high = nextHigh;
    }
    Object.assign(this, { last, bytes, ordered });
    this.#low = low;
    this.#high = high;
    this.#latestLow = latestLow;
    this.#latestHigh = latestHigh;
    this.records += i;
    if (i > 0) this.#end(words, (i - 1) * ENTRY_WORDS);
    return i;
  }

  #begin(words: Uint32Array): void {
    this.first = entrySequence(words, 0);
    this.#firstLow = this.#low = this.#latestLow = words[TIME_LOW]!;
    this.#firstHigh = this.#high = this.#latestHigh = words[TIME_HIGH]! | 0;
  }

  #end(words: Uint32Array, at: number): void {
    this.lastOffset = entryOffset(words, at);
    this.lastSize = words[at + SIZE]!;
  }

  applyTo(slice: Slice): void {
    slice.first = this.first;
    slice.last = this.last;
    slice.records = this.records;
    slice.bytes = this.bytes;
    slice.firstTime = time(this.#firstLow, this.#firstHigh);
    slice.lastTime = time(this.#low, this.#high);
    slice.latest = time(this.#latestLow, this.#latestHigh);
    slice.ordered = this.ordered;
    slice.end = this.records === 0 ? VERSION_SIZE : this.lastOffset + HEADER_SIZE + this.lastSize;
  }
}

function time(low: number, high: number): bigint {
  return entryTime(Uint32Array.of(0, 0, 0, 0, low, high), 0);
}

/** Checks that the last entry's message is there. Messages before it are checked when they are read. */
function verifyLast(
  slice: Slice,
  summary: Summary,
  context: FileContext,
  corrupt: CorruptMessage[],
): string | undefined {
  if (summary.records === 0) return undefined;
  const problem = lastProblem(slice, summary, context, corrupt);
  if (problem === undefined) return undefined;
  const text = `Verification of last message for file "${slice.data.path}" failed: ${problem}`;
  context.ports.log.error(text);
  return text;
}

function lastProblem(
  slice: Slice,
  summary: Summary,
  context: FileContext,
  corrupt: CorruptMessage[],
): string | undefined {
  const file = slice.data.file;
  const scanner = new RecordScanner(file, false, context.checksum, summary.lastOffset);
  const found = scanner.next();
  if (found === "end") return "unable to read last record: EOF";
  if (found !== "record" && found !== "zeros" && slice.end <= file.size() && context.options.crc) {
    corrupt.push(...checkLast(slice, summary, context));
    return undefined;
  }
  if (found === "crc") return `unable to read last record: ${crcProblem(scanner.crc, scanner.computed)}`;
  if (found !== "record") return "unable to read last record: unexpected EOF";
  if (scanner.size !== summary.lastSize) {
    return `last record size expected to be ${summary.lastSize}, got ${scanner.size}`;
  }
  try {
    const message = new MessageHead();
    message.read(scanner.bytes, scanner.start, scanner.start + scanner.size);
    if (message.sequence !== summary.last) {
      return `last message sequence expected to be ${summary.last}, got ${message.sequence}`;
    }
  } catch (error) {
    if (!(error instanceof Malformed)) throw error;
    return `unable to decode last record: ${error.message}`;
  }
  return undefined;
}

/** Verifies the last message using the size in its index entry. It is intact if only its own size field is corrupt. */
function checkLast(slice: Slice, { last, lastOffset, lastSize }: Summary, { checksum }: FileContext): CorruptMessage[] {
  const { file } = slice.data;
  const record = new Uint8Array(HEADER_SIZE + lastSize);
  file.readAt(record, lastOffset);
  const stored = readU32(record, 4);
  const computed = checksum.of(record, HEADER_SIZE, record.length);
  if (stored === computed) return [];
  return [{ sequence: last, problem: `${crcProblem(stored, computed)} (file "${file.path}", offset ${lastOffset})` }];
}

/** Rebuilds the index from the data file and returns the unreadable messages. Throws Unreadable. */
function rebuild(slice: Slice, context: FileContext): readonly CorruptMessage[] {
  const { entries: { words, count }, corrupt, unattributed } = findMessages(slice, context);
  slice.hasUnknownLoss = unattributed !== undefined;
  if (slice.hasUnknownLoss) {
    context.ports.log.error(`Messages whose sequences are unknown cannot be read: ${unattributed}`);
  }
  const summary = new Summary();
  summary.add(words, count);
  summary.applyTo(slice);
  if (count === 0) return corrupt;
  slice.index.file.writeAt(entryBytes(words, 0, count), VERSION_SIZE);
  slice.index.syncNow();
  return corrupt;
}
