/**
 * The in-memory tail of a log: unwritten messages, and recently written ones that are kept for readers. Its sequences
 * are consecutive, except for gaps between slices.
 */
import type { Millis, Nanos, Offset, Sequence } from "../../../protocol/units.ts";
import {
  BLOCK_SIZE,
  findBlock,
  firstBlockFrom,
  MsgStamp,
  type ReadCursor,
  storedSize,
  visitBlock,
  WORDS,
} from "../../memory/mod.ts";
import type { TailBudget } from "../tail_budget.ts";
import type { BlockPool } from "../block_pool.ts";
import { type Checksum, HEADER_SIZE, sealEntry, writeHeader } from "../format/mod.ts";
import { type Extent, type Slice, SliceBlock } from "./slice.ts";
import type { DiskWriter, WriteSteps } from "../disk/mod.ts";
import type { Append, WriteAheadLog } from "../wal/mod.ts";
import { assert } from "../../../protocol/assert.ts";

/** Written messages are kept up to this many bytes, if the budget of all tails has room. */
const KEPT_BYTES = 4 * BLOCK_SIZE;
/**
 * A larger batch fsyncs its messages before writing its index entries. After a crash, recovery therefore checks this
 * many bytes at the end of a slice for entries without messages.
 */
export const SYNCED_AT_ONCE: Offset = 8 * 1024 * 1024;
/** Without appends or reads for this long, written messages are no longer kept. */
const IDLE_TIME: Millis = 1000;

export class Tail {
  readonly #blocks: SliceBlock[] = [];
  readonly #stamp = new MsgStamp();
  readonly #checksum: Checksum;
  readonly #pool: BlockPool;
  readonly #budget: TailBudget;
  /** What this tail has taken from the budget. */
  #counted = 0;
  /** Bytes of records that are not in a data file. */
  unwritten = 0;
  /** There was an append or read since the last {@link maintain}. */
  isUsed = false;
  #idleSince: Millis = -Infinity;

  constructor(checksum: Checksum, pool: BlockPool, budget: TailBudget) {
    this.#budget = budget;
    this.#pool = pool;
    this.#checksum = checksum;
  }

  /** The lowest sequence here; beyond every sequence when empty. */
  get first(): Sequence {
    return this.#blocks.length === 0 ? Number.MAX_SAFE_INTEGER : this.#blocks[0]!.first;
  }

  /**
   * Puts a message, whose sequence follows the last one here if there is one, at the end of `slice`. Returns its
   * payload's size.
   */
  put(slice: Slice, sequence: Sequence, time: Nanos, fields: Uint8Array, start: Offset, end: Offset): number {
    this.isUsed = true;
    const stamp = this.#stamp;
    stamp.set(time);
    const needed = HEADER_SIZE + storedSize(sequence, stamp, end - start);
    const blocks = this.#blocks;
    let block = blocks.length === 0 ? undefined : blocks[blocks.length - 1]!;
    if (block === undefined || block.slice !== slice || block.last !== sequence - 1 || !block.reserve(needed)) {
      block = this.#newBlock(slice, sequence, needed, block);
      block.reserve(needed);
      blocks.push(block);
    }
    const record = block.end;
    assert(block.base + record === slice.end, "a record is put at the end of its slice");
    assert(block.record + block.count === slice.records, "an index entry is put at the end of its slice");
    const size = block.append(HEADER_SIZE, stamp, fields, start, end);
    writeHeader(block.data, record, 0, size, this.#checksum);
    sealEntry(block.entries, (block.count - 1) * WORDS, this.#checksum);
    slice.extend(sequence, time, size);
    this.unwritten += needed;
    return size;
  }

  /** A block for a large message, or after a full block, has its full size at once; other blocks grow on demand. */
  #newBlock(slice: Slice, sequence: Sequence, needed: number, before: SliceBlock | undefined): SliceBlock {
    if (needed < BLOCK_SIZE && (before === undefined || before.data.length < BLOCK_SIZE)) {
      return new SliceBlock(slice, slice.records, sequence, slice.end);
    }
    const data = this.#pool.take(Math.max(needed, BLOCK_SIZE));
    return new SliceBlock(
      slice,
      slice.records,
      sequence,
      slice.end,
      data,
      before && new Uint32Array(before.entries.length),
    );
  }

  /** Writes the records of a slice, up to `end` in its data file. Throws FileFailed. */
  writeData(slice: Slice, end: Offset, toLog?: Append[]): void {
    for (const block of this.#blocks) {
      if (block.slice !== slice) continue;
      const before = block.writtenData;
      slice.writeData(block, end, toLog);
      this.unwritten -= block.writtenData - before;
    }
  }

  /**
   * Writes messages without their index entries, to bound memory. A slice is made durable before the next one is
   * started, so that a crash cannot keep a later slice and lose part of an earlier one.
   */
  writeAhead(slices: readonly Slice[], writer: DiskWriter): void {
    for (const slice of slices.filter((each) => each.dirty)) {
      if (slice === slices.at(-1)) this.writeData(slice, slice.end);
      else writer.runBlocking(this.steps(slice, slice.extent));
    }
  }

  /** Writes the index entries of a slice, up to that of `last`. Throws FileFailed. */
  writeEntries(slice: Slice, last: Sequence, toLog?: Append[]): void {
    for (const block of this.#blocks) if (block.slice === slice) slice.writeEntries(block, last, toLog);
  }

  /**
   * Fsyncs the data and index files concurrently, which on a busy disk takes no longer than one fsync. A power loss may
   * then leave entries without messages; recovery checks the end of the newest slice for them.
   */
  *stepsAtOnce(slice: Slice, extent: Extent): WriteSteps {
    this.writeData(slice, extent.end);
    this.writeEntries(slice, extent.last);
    yield [slice.data, slice.index].filter((file) => file.unsynced);
    if (!slice.created) yield [slice.finish()];
  }

  /**
   * Writes all of the newest slice and adds it to the next commit of the write-ahead log, or returns `false` without writing. A
   * power loss before that commit leaves the files as one during {@link stepsAtOnce} does. Throws FileFailed.
   */
  writeLogged(slice: Slice, wal: WriteAheadLog): boolean {
    const { data, index, flushed } = slice;
    if (flushed.records === 0 || !data.isDurable || !index.isDurable) return false;
    if (!wal.accepts(slice.bytes - flushed.bytes)) return false;
    const appends: Append[] = [];
    this.writeData(slice, slice.end, appends);
    this.writeEntries(slice, slice.last, appends);
    for (const append of appends) wal.add(append);
    data.unsynced = index.unsynced = false;
    slice.flushed = slice.extent;
    return true;
  }

  /** An entry never reaches the disk before its message does. */
  *steps(slice: Slice, extent: Extent): WriteSteps {
    if (!slice.created) return yield* this.stepsAtOnce(slice, extent);
    this.writeData(slice, extent.end);
    if (slice.data.unsynced) yield [slice.data];
    this.writeEntries(slice, extent.last);
    if (slice.index.unsynced) yield [slice.index];
  }

  /** Visits the cursor's messages that are in the tail. The cursor must have reached {@link first}. */
  visit(cursor: ReadCursor): void {
    let index = firstBlockFrom(this.#blocks, cursor.next);
    if (index === this.#blocks.length) cursor.next = cursor.to + 1;
    for (; index < this.#blocks.length && !cursor.done; index++) {
      visitBlock(this.#blocks[index]!, HEADER_SIZE, cursor);
    }
  }

  /** The block of a sequence; `undefined` if it is not here. */
  blockOf(sequence: Sequence): SliceBlock | undefined {
    const index = findBlock(this.#blocks, sequence);
    return index < 0 ? undefined : this.#blocks[index];
  }

  /** Drops the messages above `last`. */
  cut(last: Sequence): void {
    const blocks = this.#blocks;
    while (blocks.length > 0 && blocks.at(-1)!.first > last) blocks.pop();
    const block = blocks.at(-1);
    if (block !== undefined) {
      block.cut(last, HEADER_SIZE);
      block.writtenData = Math.min(block.writtenData, block.end);
      block.writtenEntries = Math.min(block.writtenEntries, block.count);
    }
    this.unwritten = blocks.reduce((sum, each) => sum + each.end - each.writtenData, 0);
  }

  /** Drops the blocks of removed slices. */
  dropSlices(gone: readonly Slice[]): void {
    let kept = 0;
    for (const block of this.#blocks) {
      if (gone.includes(block.slice)) this.unwritten -= block.end - block.writtenData;
      else this.#blocks[kept++] = block;
    }
    this.#blocks.length = kept;
  }

  /** Drops the oldest flushed blocks: those beyond KEPT_BYTES, or `all` of them. */
  trim(all: boolean): void {
    const blocks = this.#blocks;
    let bytes = 0;
    for (const block of blocks) bytes += block.data.length;
    let dropped = 0;
    while (dropped < blocks.length && (all || bytes > KEPT_BYTES)) {
      const block = blocks[dropped]!;
      if (block.last > block.slice.flushed.last || (!all && dropped === blocks.length - 1)) break;
      assert(block.writtenData === block.end, "a block leaves memory after its records were written");
      assert(block.writtenEntries === block.count, "a block leaves memory after its index entries were written");
      bytes -= block.data.length;
      if (!all && block.data.length >= BLOCK_SIZE) this.#pool.give(block.data);
      dropped++;
    }
    if (dropped > 0) blocks.splice(0, dropped);
    this.count();
    if (!all && !this.#budget.mayKeep) this.trim(true);
  }

  /** Brings the budget up to date. */
  count(): void {
    let bytes = 0;
    for (const { data, entries } of this.#blocks) bytes += data.length + entries.byteLength;
    this.#budget.bytes += bytes - this.#counted;
    this.#counted = bytes;
  }

  /** Drops flushed blocks if the tail is idle and no flush is in flight (`busy`). */
  maintain(now: Millis, busy: boolean): void {
    if (this.isUsed) this.#idleSince = now;
    else if (now - this.#idleSince >= IDLE_TIME && !busy) this.trim(true);
    this.isUsed = false;
  }

  clear(): void {
    this.#blocks.length = 0;
    this.unwritten = 0;
    this.count();
  }
}
