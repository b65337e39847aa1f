/**
 * A run of messages with consecutive sequences in memory: their bytes in data file format, and their index entries.
 * Blocks hold recent appends, cached reads, and all messages of a memory store.
 */
import type { MsgStamp } from "./message_stamp.ts";
import { varintLength, writeVarint } from "../../protocol/bytes/varint.ts";
import { fromHalves, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { assert } from "../../protocol/assert.ts";

/** Words of an entry: sequence (2), offset (2), time (2), size, checksum; the layout of an index file. */
export const WORDS = 8;

/** A block is not grown beyond this many bytes, unless one message alone is larger. */
export const BLOCK_SIZE = 256 * 1024;
const FIRST_DATA = 1024;
const FIRST_ENTRIES = 8;
/** Copies below this length are faster byte by byte. */
const SHORT_COPY = 24;
const HIGH = 0x1_0000_0000;

export class MessageBlock {
  /** `data[0, end)` is in use. */
  data: Uint8Array;
  end = 0;
  /** Entry of message `i` at word `i * WORDS`; `count` of them. */
  entries: Uint32Array;
  count = 0;

  /**
   * @param first the first message's sequence  @param base what offsets in entries count from: the place of `data[0]`
   * in its file
   */
  constructor(readonly first: Sequence, readonly base: Offset, data?: Uint8Array, entries?: Uint32Array) {
    this.data = data ?? new Uint8Array(FIRST_DATA);
    this.entries = entries ?? new Uint32Array(FIRST_ENTRIES * WORDS);
  }

  /** The last message's sequence; `first - 1` when empty. */
  get last(): Sequence {
    return this.first + this.count - 1;
  }

  /** The word of `sequence`'s entry; it must be in the block. */
  entryAt(sequence: Sequence): number {
    return (sequence - this.first) * WORDS;
  }

  /** Where the payload of the entry at word `at` begins in `data`, `header` bytes being before it. */
  payloadStart(at: number, header: number): Offset {
    // `| 0` keeps the result a V8 small integer, even for offsets in large files.
    return (fromHalves(this.entries[at + 2]!, this.entries[at + 3]!) - this.base + header) | 0;
  }

  payloadSize(at: number): number {
    return this.entries[at + 6]!;
  }

  /**
   * Makes room for `size` more bytes and one more entry; `false` if the block is full and the message belongs in a new
   * one.
   */
  reserve(size: number): boolean {
    const needed = this.end + size;
    if (needed > this.data.length) {
      if (this.count > 0 && needed > BLOCK_SIZE) return false;
      let length = this.data.length;
      while (length < needed) length *= 2;
      const larger = new Uint8Array(this.count === 0 && needed > BLOCK_SIZE ? needed : length);
      larger.set(this.data.subarray(0, this.end));
      this.data = larger;
    }
    if ((this.count + 1) * WORDS > this.entries.length) {
      const larger = new Uint32Array(this.entries.length * 2);
      larger.set(this.entries);
      this.entries = larger;
    }
    return true;
  }

  /**
   * Appends a message of the next sequence as a MsgProto, leaving `header` bytes before it for the caller to fill, and
   * its entry except for the checksum. Returns the payload's size. Room must have been reserved.
   */
  append(header: number, stamp: MsgStamp, fields: Uint8Array, start: Offset, end: Offset): number {
    const sequence = this.first + this.count;
    const data = this.data;
    const record = this.end;
    let at = record + header;
    data[at++] = 0x08;
    at = writeVarint(data, at, sequence);
    const length = end - start;
    if (length < SHORT_COPY) {
      for (let i = start; i < end; i++) data[at++] = fields[i]!;
    } else {
      data.set(fields.subarray(start, end), at);
      at += length;
    }
    const stampLength = stamp.length;
    for (let i = 0; i < stampLength; i++) data[at++] = stamp.bytes[i]!;
    // A write beyond the end of a typed array is ignored without an error.
    assert(at <= data.length, "a message fits the room that was reserved");
    this.end = at;
    const size = at - record - header;
    this.#addEntry(sequence, record, stamp, size);
    return size;
  }

  #addEntry(sequence: Sequence, record: Offset, stamp: MsgStamp, size: number): void {
    const entries = this.entries;
    const entry = this.count * WORDS;
    assert(entry + WORDS <= entries.length, "an index entry fits the room that was reserved");
    const offset = this.base + record;
    entries[entry] = sequence;
    entries[entry + 1] = sequence / HIGH;
    entries[entry + 2] = offset;
    entries[entry + 3] = offset / HIGH;
    entries[entry + 4] = stamp.low;
    entries[entry + 5] = stamp.high;
    entries[entry + 6] = size;
    this.count++;
  }

  /** Forgets the messages above `last`. */
  cut(last: Sequence, header: number): void {
    if (last >= this.last) return;
    const at = this.entryAt(last + 1);
    this.end = this.payloadStart(at, header) - header;
    this.count = last + 1 - this.first;
  }
}

/** Copies the needed messages of a block, from `from` on, into one exactly sized block per consecutive run. */
export function neededRuns(
  block: MessageBlock,
  from: Sequence,
  isNeeded: (sequence: Sequence) => boolean,
): MessageBlock[] {
  const runs: MessageBlock[] = [];
  for (let sequence = from; sequence <= block.last; sequence++) {
    if (!isNeeded(sequence)) continue;
    const first = sequence;
    while (sequence < block.last && isNeeded(sequence + 1)) sequence++;
    runs.push(copyOfRun(block, first, sequence));
  }
  return runs;
}

function copyOfRun(block: MessageBlock, first: Sequence, last: Sequence): MessageBlock {
  const from = block.entryAt(first);
  const start = block.payloadStart(from, 0);
  const end = last === block.last ? block.end : block.payloadStart(block.entryAt(last + 1), 0);
  const entries = block.entries.slice(from, block.entryAt(last) + WORDS);
  const copy = new MessageBlock(first, 0, block.data.slice(start, end), entries);
  copy.count = last - first + 1;
  copy.end = end - start;
  for (let at = 0; at < entries.length; at += WORDS) {
    const offset = block.payloadStart(from + at, 0) - start;
    entries[at + 2] = offset;
    entries[at + 3] = offset / HIGH;
  }
  return copy;
}

/** How many bytes a message's stored form takes. */
export function storedSize(sequence: Sequence, stamp: MsgStamp, fieldsLength: number): number {
  return 1 + varintLength(sequence) + fieldsLength + stamp.length;
}

/** The block that holds `sequence`, by binary search over blocks in ascending order; -1 if none does. */
export function findBlock(blocks: readonly MessageBlock[], sequence: Sequence): number {
  const index = firstBlockFrom(blocks, sequence);
  return index < blocks.length && blocks[index]!.first <= sequence ? index : -1;
}

/** The first block or slice with messages at or above `sequence`; `blocks.length` if there is none. */
export function firstBlockFrom(blocks: readonly { readonly last: Sequence }[], sequence: Sequence): number {
  let low = 0;
  let high = blocks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (blocks[middle]!.last < sequence) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The time of the entry at word `at`. */
export function entryTime(words: Uint32Array, at: number): Nanos {
  return BigInt.asIntN(64, (BigInt(words[at + 5]!) << 32n) | BigInt(words[at + 4]!));
}
