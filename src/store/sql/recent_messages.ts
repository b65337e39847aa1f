/** The newest messages of a channel, in memory: those that are not in the database yet, and some that are. */
import type { Nanos, Offset, Sequence } from "../../protocol/units.ts";
import {
  BLOCK_SIZE,
  entryTime,
  firstBlockFrom,
  MessageBlock,
  MsgStamp,
  type ReadCursor,
  storedSize,
  visitBlock,
  WORDS,
} from "../memory/mod.ts";
import type { RowBatch } from "./row_batch.ts";

/** Messages in memory have no record header. */
const NO_HEADER = 0;
/** This many written blocks stay in memory, so that subscriptions that keep up with the publishers need no query. */
const KEPT_BLOCKS = 4 * 1024 * 1024 / BLOCK_SIZE;

export class RecentMessages {
  #blocks: MessageBlock[] = [];
  readonly #stamp = new MsgStamp();

  /** The lowest sequence here; `Infinity` when there is none. */
  get first(): Sequence {
    return this.#blocks[0]?.first ?? Infinity;
  }

  /** Returns the size of the message's stored form. */
  append(sequence: Sequence, time: Nanos, fields: Uint8Array, start: Offset, end: Offset): number {
    this.#stamp.set(time);
    const size = storedSize(sequence, this.#stamp, end - start);
    let block = this.#blocks.at(-1);
    if (block === undefined || block.last !== sequence - 1 || !block.reserve(size)) {
      block = new MessageBlock(sequence, 0);
      block.reserve(size);
      this.#blocks.push(block);
    }
    return block.append(NO_HEADER, this.#stamp, fields, start, end);
  }

  /** Visits the messages in memory from the cursor's position on. */
  visit(cursor: ReadCursor): void {
    for (let i = firstBlockFrom(this.#blocks, cursor.next); i < this.#blocks.length && !cursor.done; i++) {
      visitBlock(this.#blocks[i]!, NO_HEADER, cursor);
    }
  }

  /** Adds the messages from `sequence` on to `batch`. */
  copyFrom(sequence: Sequence, channel: number, batch: RowBatch): void {
    for (let i = firstBlockFrom(this.#blocks, sequence); i < this.#blocks.length; i++) {
      const block = this.#blocks[i]!;
      let time = 0n;
      for (let each = Math.max(sequence, block.first); each <= block.last; each++) {
        const at = block.entryAt(each);
        // Messages of one batch share their time, and equal texts are made once.
        const next = entryTime(block.entries, at);
        if (next !== time) time = next;
        const start = block.payloadStart(at, NO_HEADER);
        batch.add(channel, each, time, block.data, start, start + block.payloadSize(at));
      }
    }
  }

  /** The time of a message; `undefined` when it is not here. */
  timeOf(sequence: Sequence): Nanos | undefined {
    const block = this.#blocks[firstBlockFrom(this.#blocks, sequence)];
    return block === undefined || block.first > sequence
      ? undefined
      : entryTime(block.entries, block.entryAt(sequence));
  }

  /** The first message from `from` on that is not older than `time`. */
  firstSince(from: Sequence, time: Nanos): Sequence | undefined {
    for (let i = firstBlockFrom(this.#blocks, from); i < this.#blocks.length; i++) {
      const { first, last, entries } = this.#blocks[i]!;
      for (let each = Math.max(from, first); each <= last; each++) {
        if (entryTime(entries, (each - first) * WORDS) >= time) return each;
      }
    }
  }

  forgetAfter(sequence: Sequence): void {
    while (this.#blocks.length > 0 && this.#blocks.at(-1)!.first > sequence) this.#blocks.pop();
    this.#blocks.at(-1)?.cut(sequence, NO_HEADER);
  }

  /** Frees what is not needed: messages below `first` are evicted, those up to `written` are in the database, too. */
  trim(first: Sequence, written: Sequence, idle: boolean): void {
    const kept = idle ? 0 : KEPT_BLOCKS;
    let count = 0;
    while (
      count < this.#blocks.length && this.#blocks[count]!.last <= written &&
      (this.#blocks[count]!.last < first || this.#blocks.length - count > kept)
    ) count++;
    if (count > 0) this.#blocks.splice(0, count);
  }
}
