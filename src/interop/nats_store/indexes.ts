/**
 * The indexes that say which records of a block are live: `index.db` for a whole stream from 2.10 on, and `N.idx` for one
 * block in 2.9. Both take their plain content and throw CorruptFile.
 */
import type { Nanos, Sequence } from "../../protocol/units.ts";
import { CHECKSUM_SIZE } from "./checksum.ts";
import { BinaryFields, CorruptFile } from "./fields.ts";
import { readSequenceSet, SequenceSet } from "./sequence_set.ts";

export interface IndexedBlock {
  readonly messages: number;
  readonly first: Sequence;
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly deleted: SequenceSet | undefined;
}

export interface StreamIndex {
  readonly last: Sequence;
  readonly lastTimestamp: Nanos;
  readonly blocks: ReadonlyMap<number, IndexedBlock>;
  /** The number of the newest block, and its last eight bytes, when the index was written. */
  readonly lastBlock: number;
  readonly tail: Uint8Array;
}

const STREAM_MAGIC = 0x0b;
const BLOCK_MAGIC = 0x16;

export function readStreamIndex(content: Uint8Array): StreamIndex {
  const fields = new BinaryFields(content);
  const version = fields.version(STREAM_MAGIC, 4);
  // The counts of messages and bytes.
  skip(fields, 2);
  const { firstTimestamp, last, lastTimestamp } = readRange(fields);
  for (let subjects = fields.unsigned(); subjects > 0; subjects--) {
    fields.bytes(fields.unsigned());
    skip(fields, fields.unsigned() > 1 || version >= 4 ? 2 : 1);
  }
  const blocks = new Map<number, IndexedBlock>();
  for (let count = fields.unsigned(); count > 0; count--) {
    const number = fields.unsigned();
    skip(fields, 1);
    const range = readRange(fields);
    const deletions = fields.unsigned();
    // Version 2 added the count of messages with a TTL, and version 3 of those with a schedule.
    skip(fields, Math.min(version - 1, 2));
    blocks.set(number, {
      ...range,
      messages: range.last === 0 ? 0 : Math.max(0, range.last - range.first + 1 - deletions),
      lastTimestamp: firstTimestamp + range.lastTimestamp,
      deleted: deletions > 0 ? readSequenceSet(fields) : undefined,
    });
  }
  return { last, lastTimestamp, blocks, lastBlock: fields.unsigned(), tail: fields.bytes(CHECKSUM_SIZE).slice() };
}

/** `tail`: the block's last eight bytes when the index was written. */
export function readBlockIndex(content: Uint8Array): IndexedBlock & { readonly tail: Uint8Array } {
  const fields = new BinaryFields(content);
  const version = fields.version(BLOCK_MAGIC, 2);
  const messages = fields.unsigned();
  skip(fields, 1);
  const range = readRange(fields);
  const deletions = fields.unsigned();
  const tail = fields.bytes(CHECKSUM_SIZE).slice();
  // The file has no checksum.
  if (messages !== range.last - range.first + 1 - deletions) throw new CorruptFile("its counts do not add up");
  if (deletions === 0) return { ...range, messages, tail, deleted: undefined };
  if (version > 1) return { ...range, messages, tail, deleted: readSequenceSet(fields) };
  const deleted = new SequenceSet();
  for (let i = 0; i < deletions; i++) deleted.add(range.first + fields.unsigned());
  return { ...range, messages, tail, deleted };
}

function readRange(fields: BinaryFields) {
  return {
    first: fields.unsigned(),
    firstTimestamp: fields.signed(),
    last: fields.unsigned(),
    lastTimestamp: fields.signed(),
  };
}

function skip(fields: BinaryFields, count: number): void {
  for (let i = 0; i < count; i++) fields.difference();
}
