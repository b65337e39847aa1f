/** A channel's messages in memory: blocks in ascending order, possibly with sequence gaps between them. */
import type { ChannelLimits, CompactionRequest, MessageLog, MessageVisitor } from "../../ports/store.ts";
import { eraseContent } from "../../protocol/messages/erased_message.ts";
import type { Nanos, Offset, Sequence } from "../../protocol/units.ts";
import { ReadCursor, visitBlock } from "./read_cursor.ts";
import { entryTime, findBlock, firstBlockFrom, MessageBlock, neededRuns, storedSize, WORDS } from "./message_block.ts";
import { MsgStamp } from "./message_stamp.ts";
import { exceeds, limitsReached } from "../retention.ts";

/** Messages in memory have no record header. */
const NO_HEADER = 0;

/** Compaction looks at this many blocks before it lets other work run. */
const BLOCKS_AT_ONCE = 16;

export class MemoryLog implements MessageLog {
  first: Sequence = 0;
  last: Sequence = 0;
  count = 0;
  bytes = 0;
  lastTimestamp: Nanos = 0n;
  readonly #blocks: MessageBlock[] = [];
  readonly #stamp = new MsgStamp();
  readonly #name: string;
  #limits: ChannelLimits;
  readonly #warn: (text: string) => void;
  #warned = false;
  /** From this sequence on, no message is older than one before it. */
  #orderedFrom: Sequence = 0;
  /** Whether gaps can come from compaction, and the gaps that do not, by their first and last sequences. */
  #isCompacted = false;
  #lost: [Sequence, Sequence][] = [];

  constructor(name: string, limits: ChannelLimits, warn: (text: string) => void) {
    this.#name = name;
    this.#limits = limits;
    this.#warn = warn;
  }

  append(sequence: Sequence, timestamp: Nanos, fields: Uint8Array, start: Offset, end: Offset): void {
    if (sequence <= this.last) return;
    const stamp = this.#stamp;
    if (timestamp < this.lastTimestamp) this.#orderedFrom = Math.max(this.#orderedFrom, sequence);
    stamp.set(timestamp);
    const size = storedSize(sequence, stamp, end - start);
    this.#blockFor(sequence, size).append(NO_HEADER, stamp, fields, start, end);
    if (this.count === 0) this.first = sequence;
    this.last = sequence;
    this.lastTimestamp = timestamp;
    this.count++;
    this.bytes += size;
    while (exceeds(this.count, this.bytes, this.#limits)) this.#dropFirst();
  }

  #blockFor(sequence: Sequence, size: number): MessageBlock {
    const newest = this.#blocks.at(-1);
    if (newest !== undefined && newest.last === sequence - 1 && newest.reserve(size)) return newest;
    const block = new MessageBlock(sequence, 0);
    block.reserve(size);
    this.#blocks.push(block);
    return block;
  }

  #dropFirst(): void {
    if (!this.#warned) {
      this.#warned = true;
      this.#warn(limitsReached(this.#name, this.count, this.bytes, this.#limits));
    }
    this.evictBefore(this.first + 1);
  }

  flush(): void {}

  read(from: Sequence, to: Sequence, maxBytes: number, visit: MessageVisitor): Sequence {
    const cursor = new ReadCursor(Math.max(from, this.first), Math.min(to, this.last), maxBytes, visit);
    let index = firstBlockFrom(this.#blocks, cursor.next);
    for (; index < this.#blocks.length && !cursor.done; index++) visitBlock(this.#blocks[index]!, NO_HEADER, cursor);
    return cursor.stopped ? cursor.next : Math.max(from, to + 1);
  }

  erase(sequence: Sequence): void {
    this.read(sequence, sequence, 1, (_sequence, buffer, start, end) => {
      eraseContent(buffer, start, end);
      return false;
    });
  }

  get footprint(): number {
    return this.bytes;
  }

  async compact({ isLive, pause }: CompactionRequest): Promise<boolean> {
    this.#isCompacted = true;
    for (let next = this.first, looked = 1;; looked++) {
      const place = firstBlockFrom(this.#blocks, next);
      // The last block is being written to.
      if (place >= this.#blocks.length - 1) return true;
      next = this.#blocks[place]!.last + 1;
      this.#compactBlock(place, isLive);
      if (looked % BLOCKS_AT_ONCE === 0) await pause();
    }
  }

  #compactBlock(place: number, isLive: (sequence: Sequence) => boolean): void {
    const block = this.#blocks[place]!;
    const start = Math.max(block.first, this.first);
    const runs = neededRuns(block, start, isLive);
    const left = runs.reduce((sum, { end }) => sum + end, 0);
    if (left * 2 > block.data.length) return;
    this.count += runs.reduce((sum, { count }) => sum + count, 0) - (block.last - start + 1);
    this.bytes += left - (block.end - block.payloadStart(block.entryAt(start), NO_HEADER));
    this.#blocks.splice(place, 1, ...runs);
    this.first = Math.max(this.first, this.#blocks[0]!.first);
  }

  wasCompacted(sequence: Sequence): boolean {
    return this.#isCompacted && !this.#lost.some(([from, to]) => sequence >= from && sequence <= to);
  }

  skipRemoved(): boolean {
    return this.#isCompacted = true;
  }

  sequenceAt(timestamp: Nanos): Sequence {
    return this.searchFrom(0, timestamp);
  }

  searchFrom(from: Sequence, timestamp: Nanos): Sequence {
    if (this.last === 0) return 0;
    for (const block of this.#blocks) {
      const isOrdered = block.first >= this.#orderedFrom;
      if (isOrdered && entryTime(block.entries, (block.count - 1) * WORDS) < timestamp) continue;
      for (let sequence = Math.max(block.first, this.first, from); sequence <= block.last; sequence++) {
        if (entryTime(block.entries, block.entryAt(sequence)) >= timestamp) return sequence;
      }
    }
    return this.last + 1;
  }

  /** For a skipped sequence at the end of the log, returns the newest message's timestamp. */
  #timeOf(sequence: Sequence): Nanos {
    const block = this.#blocks[findBlock(this.#blocks, sequence)];
    return block === undefined ? this.lastTimestamp : entryTime(block.entries, block.entryAt(sequence));
  }

  setLimits(limits: ChannelLimits): void {
    this.#limits = limits;
  }

  evictBefore(sequence: Sequence): void {
    const limit = Math.min(sequence, this.last + 1);
    while (this.first < limit && this.count > 0) {
      const block = this.#blocks[0]!;
      const upTo = Math.min(limit - 1, block.last);
      for (let at = Math.max(block.first, this.first); at <= upTo; at++) {
        this.bytes -= block.payloadSize(block.entryAt(at));
        this.count--;
      }
      if (upTo === block.last) this.#blocks.shift();
      this.first = this.count === 0 ? this.last + 1 : this.#firstFrom(upTo + 1);
    }
  }

  /** Returns the first message at or above `sequence`, which must exist. */
  #firstFrom(sequence: Sequence): Sequence {
    const inside = findBlock(this.#blocks, sequence);
    return inside >= 0 ? sequence : this.#blocks[0]!.first;
  }

  forgetAfter(sequence: Sequence): void {
    if (sequence >= this.last) return;
    if (sequence < this.first) return this.empty(sequence + 1);
    const blocks = this.#blocks;
    while (blocks.at(-1)!.first > sequence) blocks.pop();
    const newest = blocks.at(-1)!;
    newest.cut(sequence, NO_HEADER);
    this.last = newest.last;
    this.lastTimestamp = this.#timeOf(this.last);
    this.count = this.bytes = 0;
    for (const block of blocks) {
      for (let at = Math.max(block.first, this.first); at <= block.last; at++) {
        this.bytes += block.payloadSize(block.entryAt(at));
        this.count++;
      }
    }
  }

  skipTo(sequence: Sequence): void {
    this.#lost = [...this.#lost.filter(([, to]) => to >= this.first), [this.last + 1, sequence - 1]];
    this.last = sequence - 1;
    if (this.count === 0) this.first = sequence;
  }

  empty(restartAt: Sequence = 0): void {
    this.#blocks.length = 0;
    this.#lost = [];
    this.count = this.bytes = 0;
    this.last = restartAt > 0 ? restartAt - 1 : 0;
    this.first = this.last > 0 ? this.last + 1 : 0;
    this.lastTimestamp = 0n;
    this.#orderedFrom = 0;
  }
}
