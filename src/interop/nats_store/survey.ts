/**
 * Verifies a stream's blocks and decides which messages are live. A block keeps the records of deleted messages:
 *
 * - `index.db` is right if the newest block still ends as the index recorded. Otherwise the server crashed, or was writing.
 * - A tombstone deletes a message in its own block or an earlier one, so blocks are read from the newest to the oldest.
 * - 2.9 writes no tombstones. The deletions in its `N.idx` hold even if the block has grown since.
 *
 * Messages that a limit removed have no tombstone. Without a current index they count as live, as they do for nats-server,
 * and the stream's limits remove them again.
 */
import { areEqual } from "../../protocol/bytes/bytes.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { BlockReader } from "./block.ts";
import type { BlockBuffers, BlockFiles } from "./block_files.ts";
import { CHECKSUM_SIZE } from "./checksum.ts";
import { CorruptFile } from "./fields.ts";
import type { IndexedBlock, StreamIndex } from "./indexes.ts";
import { SequenceSet } from "./sequence_set.ts";

/** A block with live messages. */
export interface SurveyedBlock {
  readonly number: number;
  /** The live messages, as ascending pairs of the first and last sequence of each range. */
  readonly live: Float64Array;
  /** Whether the block has records with a wrong checksum. */
  readonly isCorrupt: boolean;
  /** The size and last eight bytes of the plain block, which show whether it has changed since. */
  readonly size: number;
  readonly tail: Uint8Array;
}

const EMPTY_BLOCK: IndexedBlock = { messages: 0, first: 1, last: 0, lastTimestamp: 0n, deleted: undefined };

export class Survey {
  /** The newest first. */
  readonly blocks: SurveyedBlock[] = [];
  messages = 0;
  /** The size of the live records, which is what nats-server reports as `bytes`. */
  bytes = 0;
  /** The first live message; Infinity if there is none. */
  first: Sequence = Infinity;
  last: Sequence = 0;
  lastTimestamp: Nanos = 0n;
  /** What cannot be read, although it may have held live messages. */
  readonly corruption: string[] = [];
  /** Irregularities that lose no message. */
  readonly warnings: string[] = [];
  readonly #files: BlockFiles;
  readonly #index: StreamIndex | undefined;
  readonly #tombstones = new SequenceSet();
  #isIndexCurrent = false;

  constructor(files: BlockFiles, index: StreamIndex | undefined) {
    this.#files = files;
    this.#index = index;
  }

  /** Reads one block and returns its size. Blocks must be added in descending order. */
  add(number: number, buffers: BlockBuffers): number {
    const path = this.#files.pathOf(number);
    let bytes: Uint8Array;
    try {
      bytes = this.#files.block(number, buffers);
    } catch (error) {
      if (!(error instanceof CorruptFile)) throw error;
      this.corruption.push(`${path}: ${error.message}`);
      return 0;
    }
    const tail = tailOf(bytes);
    const isNewest = number === this.#files.numbers.at(-1);
    if (isNewest) this.#isIndexCurrent = this.#index?.lastBlock === number && areEqual(this.#index.tail, tail);
    const { indexed, isCurrent } = this.#indexOf(number, tail);
    const { candidates, flaws } = this.#scan(new BlockReader(bytes, this.#files.stream, number));
    const live: number[] = [];
    const before = this.messages;
    for (let i = 0; i < candidates.length; i += 2) {
      const sequence = candidates[i]!;
      if (this.#tombstones.has(sequence) || isDeleted(sequence, indexed, isCurrent)) continue;
      if (live.at(-1) === sequence - 1) live[live.length - 1] = sequence;
      else live.push(sequence, sequence);
      this.messages++;
      this.bytes += candidates[i + 1]!;
    }
    if (indexed !== undefined && indexed !== EMPTY_BLOCK) this.#raiseLast(indexed.last, indexed.lastTimestamp);
    // 2.9 recorded the sequence that follows a purge only as the first one of an empty block.
    if (indexed !== undefined) this.#raiseLast(indexed.first - 1, 0n);
    const missing = isCurrent ? indexed!.messages - (this.messages - before) : undefined;
    this.#report(path, flaws, missing, isNewest);
    if (live.length === 0) return bytes.length;
    if (live.at(-1)! >= this.first) this.corruption.push(`${path}: its sequences overlap those of a later block`);
    this.first = Math.min(this.first, live[0]!);
    this.blocks.push({ number, live: Float64Array.from(live), isCorrupt: flaws.length > 0, size: bytes.length, tail });
    return bytes.length;
  }

  /**
   * Compares the blocks with the stream's index. `expires`: whether messages may have expired since the index was written,
   * which removes whole blocks. `isSnapshot`: whether the index may be newer than the blocks, as in a backup.
   */
  finish({ expires, isSnapshot }: { readonly expires: boolean; readonly isSnapshot: boolean }): void {
    const index = this.#index;
    if (index === undefined) return this.#reportOrphans();
    const present = new Set(this.#files.numbers);
    const oldest = this.#files.numbers[0] ?? Infinity;
    const found = this.last;
    for (const [number, { messages, first, last }] of isSnapshot ? [] : index.blocks) {
      const path = this.#files.pathOf(number);
      if (messages === 0 || (expires && number < oldest)) continue;
      if (!present.has(number) && (this.#isIndexCurrent || last > found)) {
        this.corruption.push(missingBlock(path, { messages, first, last }));
      } else if (last > found) {
        this.corruption.push(`${path} ends before the messages ${Math.max(first, found + 1)} to ${last}`);
      }
    }
    this.#raiseLast(index.last, index.lastTimestamp);
  }

  /** 2.9 removes a block's index before the block. */
  #reportOrphans(): void {
    for (const number of this.#files.orphans) {
      const { messages, first, last } = this.#indexOf(number, new Uint8Array(0)).indexed ?? EMPTY_BLOCK;
      if (messages === 0) continue;
      this.corruption.push(missingBlock(this.#files.pathOf(number), { messages, first, last }));
      this.#raiseLast(last, 0n);
    }
  }

  #indexOf(number: number, tail: Uint8Array): { indexed: IndexedBlock | undefined; isCurrent: boolean } {
    if (this.#isIndexCurrent) return { indexed: this.#index!.blocks.get(number) ?? EMPTY_BLOCK, isCurrent: true };
    try {
      const indexed = this.#files.blockIndex(number);
      return { indexed, isCurrent: indexed !== undefined && areEqual(indexed.tail, tail) };
    } catch (error) {
      if (!(error instanceof CorruptFile)) throw error;
      this.warnings.push(`${this.#files.pathOf(number, "idx")}: ${error.message}; deleted messages may reappear`);
      return { indexed: undefined, isCurrent: false };
    }
  }

  /** Returns the messages as pairs of sequence and size, and the parts that cannot be read. */
  #scan(reader: BlockReader): { candidates: number[]; flaws: Flaw[] } {
    const candidates: number[] = [];
    const flaws: Flaw[] = [];
    let previous = 0;
    let newest = -1;
    for (let kind = reader.next(); kind !== undefined; kind = reader.next()) {
      const { sequence, start, end } = reader;
      if (kind === "corrupt" || kind === "torn") {
        if (flaws.at(-1)?.end === start) flaws.push({ ...flaws.pop()!, end });
        else flaws.push({ kind, start, end, after: previous });
      } else if (kind === "tombstone") {
        this.#tombstones.add(sequence);
        if (sequence >= this.last) this.#raiseLast(sequence, reader.timestamp);
      } else if (sequence > previous) {
        if (kind === "message") candidates.push(sequence, end - start);
        previous = sequence;
        newest = start;
      }
    }
    if (newest >= 0) this.#raiseLast(previous, reader.timestampAt(newest));
    return { candidates, flaws };
  }

  /** `missing`: how many messages the block lacks according to a current index, if there is one. */
  #report(path: string, flaws: readonly Flaw[], missing: number | undefined, isNewest: boolean): void {
    for (const { kind, start, end, after } of flaws) {
      const place = `${path}: the ${end - start} bytes at offset ${start}${
        after > 0 ? `, after message ${after},` : ""
      }`;
      if (missing === 0) this.warnings.push(`${place} are corrupt, but held no live message`);
      else if (kind === "torn" && isNewest && missing === undefined) {
        this.warnings.push(`${place} are an incomplete write, which nats-server would discard too`);
      } else this.corruption.push(`${place} are corrupt`);
    }
    if (flaws.length === 0 && missing !== undefined && missing > 0) {
      this.corruption.push(`${path} lacks ${missing} of the messages that its index lists`);
    }
  }

  #raiseLast(sequence: Sequence, timestamp: Nanos): void {
    if (sequence < this.last) return;
    this.last = sequence;
    if (timestamp > this.lastTimestamp) this.lastTimestamp = timestamp;
  }
}

interface Flaw {
  readonly kind: "corrupt" | "torn";
  readonly start: number;
  readonly end: number;
  readonly after: Sequence;
}

function missingBlock(
  path: string,
  { messages, first, last }: Pick<IndexedBlock, "messages" | "first" | "last">,
): string {
  return `${path} is missing; it held ${messages} of the messages ${first} to ${last}`;
}

function isDeleted(sequence: Sequence, indexed: IndexedBlock | undefined, isCurrent: boolean): boolean {
  if (indexed === undefined) return false;
  return sequence < indexed.first || (isCurrent && sequence > indexed.last) || indexed.deleted?.has(sequence) === true;
}

/** Returns the last eight bytes, or zeros for an empty block. */
export function tailOf(block: Uint8Array): Uint8Array {
  return block.length < CHECKSUM_SIZE ? new Uint8Array(CHECKSUM_SIZE) : block.slice(-CHECKSUM_SIZE);
}
