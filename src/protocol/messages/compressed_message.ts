/**
 * The stored form of a compressed message. Everything after its subject becomes one data field, so encryption and erasure
 * treat it like any other message. The mark is a field of its own, which a client's bytes cannot produce.
 *
 *     subject | mark | data: the original length, and then each S2 block after its length
 */
import { copyBytes } from "../bytes/bytes.ts";
import { decodeBlock, encodeBlock, MAX_ENCODER_INPUT, maxEncodedLength, resetEncoder } from "../bytes/s2_block.ts";
import type { Offset } from "../units.ts";
import { Malformed, varintLength, VarintReader, writeVarint } from "../bytes/varint.ts";

const SEQUENCE_TAG = 1 << 3;
const SUBJECT_TAG = 2 << 3 | 2;
const DATA_TAG = 4 << 3 | 2;
/** Field 101 with the value 1, followed by the tag of the data. */
const MARK = Uint8Array.of(0xa8, 0x06, 0x01, DATA_TAG);
/**
 * Shorter content rarely shrinks. From this length on, the first byte of the data also differs from the one by which
 * encryption recognizes its own records.
 */
const CONTENT_MIN = 128;
/** A block of our encoder expands by less than this. */
const RATIO_MAX = 22;
const BLOCK_HEAD = 3;

const reader = new VarintReader();

/**
 * Returns the compressed form of a message's fields, or `undefined` if that would not be shorter. Equal fields give equal
 * bytes, because a repair in place needs the length of the original record. `always` accepts any length.
 */
export function compressFields(fields: Uint8Array, start: Offset, end: Offset, always = false): Uint8Array | undefined {
  const from = endOfSubject(fields, start, end);
  const length = end - from;
  if (from === start || (length < CONTENT_MIN && !always)) return undefined;
  const blocks = Math.ceil(length / MAX_ENCODER_INPUT);
  // The data is written first, after room for what precedes it.
  const dataStart = from - start + MARK.length + 5;
  const into = new Uint8Array(dataStart + 5 + maxEncodedLength(length) + blocks * (BLOCK_HEAD + maxEncodedLength(0)));
  let at = writeVarint(into, dataStart, length);
  for (let next = from; next < end; next += MAX_ENCODER_INPUT) {
    resetEncoder();
    const blockEnd = encodeBlock(fields.subarray(next, Math.min(next + MAX_ENCODER_INPUT, end)), into, at + BLOCK_HEAD);
    for (let rest = blockEnd - at - BLOCK_HEAD, i = 0; i < BLOCK_HEAD; i++, rest >>>= 8) into[at + i] = rest;
    at = blockEnd;
  }
  const head = 5 - varintLength(at - dataStart);
  if (at - head >= end - start && !always) return undefined;
  writeVarint(into, copyBytes(MARK, 0, MARK.length, into, copyBytes(fields, start, from, into, head)), at - dataStart);
  return into.subarray(head, at);
}

/** Whether a stored message, or its fields, has the mark. */
export function isCompressed(bytes: Uint8Array, start: Offset, end: Offset): boolean {
  const at = endOfSubject(bytes, start, end);
  return at > start && at + MARK.length <= end && bytes[at] === MARK[0] &&
    MARK.every((byte, i) => bytes[at + i] === byte);
}

/** Returns the original of a stored message for which {@link isCompressed} holds. Throws Malformed. */
export function decompressMessage(bytes: Uint8Array, start: Offset, end: Offset): Uint8Array {
  const from = endOfSubject(bytes, start, end);
  reader.reset(bytes, from + MARK.length, end);
  const dataEnd = reader.readNumber() + reader.at;
  const length = reader.readNumber();
  if (dataEnd > end || length > RATIO_MAX * (dataEnd - from)) throw new Malformed("invalid compressed length", from);
  const into = new Uint8Array(from - start + length + end - dataEnd);
  const contentEnd = from - start + length;
  let to = copyBytes(bytes, start, from, into, 0);
  for (let at = reader.at; to < contentEnd;) {
    const blockEnd = at + BLOCK_HEAD + (bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16);
    const block = blockEnd > dataEnd
      ? undefined
      : decodeBlock(bytes.subarray(at + BLOCK_HEAD, blockEnd), contentEnd - to);
    if (block === undefined) throw new Malformed("invalid compressed block", at);
    to = copyBytes(block, 0, block.length, into, to);
    at = blockEnd;
  }
  copyBytes(bytes, dataEnd, end, into, to);
  return into;
}

/** Returns the offset after the subject, which only the sequence can precede; `start` if there is no whole subject. */
function endOfSubject(bytes: Uint8Array, start: Offset, end: Offset): Offset {
  let at = start;
  if (bytes[at] === SEQUENCE_TAG) {
    do at++; while (at < end && bytes[at]! >= 0x80);
    at++;
  }
  if (at >= end || bytes[at++] !== SUBJECT_TAG) return start;
  let length = 0;
  for (let shift = 0; at < end && shift < 28; shift += 7) {
    const byte = bytes[at++]!;
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) return at + length <= end ? at + length : start;
  }
  return start;
}
