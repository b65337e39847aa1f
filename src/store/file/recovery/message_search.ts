/** Scans a data file for messages without using its index, skipping corrupt regions. */
import type { OpenFile } from "../../../ports/files.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { type Checksum, ENTRY_WORDS, entrySequence, HEADER_SIZE, placeEntry, sealEntry } from "../format/mod.ts";
import { readU32 } from "../../../protocol/bytes/bytes.ts";
import type { FileContext } from "../context.ts";
import { MessageHead, type Slice } from "../messages/mod.ts";
import { replayRecords, Unreadable } from "./record_recovery.ts";

/** A growable list of index entries. */
export class EntryList {
  words = new Uint32Array(64 * ENTRY_WORDS);
  count = 0;
  readonly #checksum: Checksum;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  get last(): Sequence {
    return this.count === 0 ? 0 : entrySequence(this.words, (this.count - 1) * ENTRY_WORDS);
  }

  /** Adds an entry, which `fill` writes at a word. */
  add(fill: (words: Uint32Array, at: number) => void): void {
    const at = this.count * ENTRY_WORDS;
    if (at + ENTRY_WORDS > this.words.length) {
      const larger = new Uint32Array(this.words.length * 2);
      larger.set(this.words);
      this.words = larger;
    }
    fill(this.words, at);
    sealEntry(this.words, at, this.#checksum);
    this.count++;
  }
}

/** Bytes of the data file in which no message can be read. */
interface CorruptRange {
  readonly from: Offset;
  readonly to: Offset;
  readonly problem: string;
}

/** What a data file holds. */
export interface FoundMessages {
  readonly entries: EntryList;
  readonly corrupt: readonly CorruptMessage[];
  /** Corrupt bytes that could not be attributed to sequences. */
  readonly unattributed: string | undefined;
}

/** An indexed message that cannot be read. */
export interface CorruptMessage {
  readonly sequence: Sequence;
  readonly problem: string;
}

/**
 * Reads all messages of the data file. A repeated sequence replaces the earlier message and all after it: a killed
 * process wrote those without indexing them. Corrupt messages also get entries if their sequences can be inferred.
 * Throws Unreadable.
 */
export function findMessages({ data: { file } }: Slice, context: FileContext): FoundMessages {
  const entries = new EntryList(context.checksum);
  const message = new MessageHead();
  const corruptions: CorruptRange[] = [];
  let corrupt: CorruptMessage[] = [];
  let unattributed: string | undefined;
  /** `next`: the sequence of the first valid message after the corrupt region, if there is one. */
  const addCorrupt = (next: Sequence | undefined) => {
    const pieces = corruptions.splice(0).flatMap((each) => recordsIn(file, each));
    const first = entries.count > 0 || next === undefined ? entries.last + 1 : next - pieces.length;
    if (first < 1 || (next !== undefined && first + pieces.length !== next)) {
      unattributed ??= `${pieces[0]!.problem} (file "${file.path}", offset ${pieces[0]!.from})`;
      return;
    }
    pieces.forEach(({ from, to, problem }, i) => {
      const sequence = first + i;
      corrupt.push({ sequence, problem: `${problem} (file "${file.path}", offset ${from})` });
      entries.add((words, at) => {
        // A corrupt message gets the timestamp of the last message read.
        message.describe(words, at, from);
        placeEntry(words, at, sequence, from, to - from - HEADER_SIZE);
      });
    });
  };
  replayRecords(file, false, context, (_type, bytes, start, end, offset) => {
    message.read(bytes, start, end);
    if (message.sequence === 0) throw new Error("message without a sequence");
    if (corruptions.length > 0) addCorrupt(message.sequence);
    while (entries.count > 0 && entries.last >= message.sequence) entries.count--;
    entries.add((words, at) => message.describe(words, at, offset));
  }, (from, to, problem) => void corruptions.push({ from, to, problem }));
  if (corruptions.length > 0) {
    if (entries.count === 0) {
      throw new Unreadable(corruptions[0]!.problem, { cause: `file "${file.path}", offset ${corruptions[0]!.from}` });
    }
    addCorrupt(undefined);
  }
  corrupt = corrupt.filter(({ sequence }) => sequence <= entries.last);
  return { entries, corrupt, unattributed };
}

/** Splits a corrupt region into records, if their headers are consistent with it. */
function recordsIn(file: OpenFile, corruption: CorruptRange): CorruptRange[] {
  const found: CorruptRange[] = [];
  const header = new Uint8Array(HEADER_SIZE);
  for (let from = corruption.from, to; from < corruption.to; from = to) {
    file.readAt(header, from);
    to = from + HEADER_SIZE + readU32(header, 0);
    if (to > corruption.to) return [corruption];
    found.push({ ...corruption, from, to });
  }
  return found;
}
