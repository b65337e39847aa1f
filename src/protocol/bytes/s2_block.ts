/**
 * Blocks of S2, the extension of Snappy that nats-server compresses leaf connections with. The encoder writes plain
 * Snappy, which is valid S2. The decoder also reads S2's repeated offsets, which no Snappy library does.
 */
import { copyBytes } from "./bytes.ts";

/** The largest input of {@link encodeBlock}: offsets must fit in two bytes. */
export const MAX_ENCODER_INPUT = 65_536;

/** The two low bits of an element's first byte. */
const Tag = { literal: 0, copy1: 1, copy2: 2, copy4: 3 } as const;
const MIN_MATCH = 4;
const MAX_COPY = 64;
const HASH_BITS = 14;
/** What is added to a repeat's length that has one, two or three bytes of its own. */
const REPEAT_BASES = [4, 256, 65_536];

/** The last position of each hash. Entries of earlier blocks are harmless, because every candidate is compared. */
const positions = new Uint16Array(1 << HASH_BITS);

/** Makes the next block independent of the blocks that were encoded before it. */
export function resetEncoder(): void {
  positions.fill(0);
}

/** The space that {@link encodeBlock} needs for an input of this length. */
export function maxEncodedLength(length: number): number {
  return 32 + length + Math.ceil(length / 6);
}

/** Writes the block to `output` at `start`, and returns its end. */
export function encodeBlock(input: Uint8Array, output: Uint8Array, start: number): number {
  const { length } = input;
  let to = start;
  let rest = length;
  for (; rest >= 128; rest >>>= 7) output[to++] = rest | 128;
  output[to++] = rest;
  let literalStart = 0;
  for (let at = 0; at + MIN_MATCH <= length;) {
    const word = wordAt(input, at);
    const hash = Math.imul(word, 0x9e3779b1) >>> (32 - HASH_BITS);
    const candidate = positions[hash]!;
    positions[hash] = at;
    if (candidate >= at || wordAt(input, candidate) !== word) {
      // The step grows in data that does not compress.
      at += 1 + ((at - literalStart) >>> 5);
      continue;
    }
    let matched = MIN_MATCH;
    while (at + matched < length && input[candidate + matched] === input[at + matched]) matched++;
    to = writeCopy(at - candidate, matched, output, writeLiteral(input, literalStart, at, output, to));
    literalStart = at += matched;
  }
  return writeLiteral(input, literalStart, length, output, to);
}

function wordAt(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

function writeLiteral(input: Uint8Array, start: number, end: number, output: Uint8Array, at: number): number {
  if (start === end) return at;
  const last = end - start - 1;
  let to = at;
  output[to++] = (last < 60 ? last : last < 256 ? 60 : 61) << 2;
  if (last >= 60) output[to++] = last;
  if (last >= 256) output[to++] = last >>> 8;
  return copyBytes(input, start, end, output, to);
}

function writeCopy(offset: number, length: number, output: Uint8Array, at: number): number {
  let to = at;
  for (let rest = length; rest > 0; rest -= MAX_COPY) {
    if (rest >= 4 && rest < 12 && offset < 2_048) {
      output[to++] = ((offset >>> 8) << 5) | ((rest - 4) << 2) | Tag.copy1;
      output[to++] = offset;
    } else {
      output[to++] = ((Math.min(rest, MAX_COPY) - 1) << 2) | Tag.copy2;
      output[to++] = offset;
      output[to++] = offset >>> 8;
    }
  }
  return to;
}

/** Returns the length that the block announces for its decoded bytes, and the offset of its first element. */
export function blockHeader(block: Uint8Array): { readonly total: number; readonly start: number } {
  let start = 0;
  let total = 0;
  do total += (block[start]! & 127) * 128 ** start; while (block[start++]! >= 128 && start < 5);
  return { total, start };
}

/** Returns the decoded bytes, or `undefined` if the block is corrupt or decodes to more than `maxLength` bytes. */
export function decodeBlock(block: Uint8Array, maxLength: number): Uint8Array | undefined {
  const { total, start } = blockHeader(block);
  let at = start;
  if (at > block.length || total > maxLength) return undefined;
  const output = new Uint8Array(total);
  let to = 0;
  let offset = 0;
  while (at < block.length) {
    const first = block[at++]!;
    const tag = first & 3;
    let length = (first >>> 2) + 1;
    if (tag === Tag.literal) {
      const extra = Math.max(length - 60, 0);
      if (extra > 0) length = numberAt(block, at, extra) + 1;
      at += extra;
      if (at + length > block.length || to + length > total) return undefined;
      to = copyBytes(block, at, at += length, output, to);
      continue;
    }
    if (tag === Tag.copy1) {
      const given = ((first >>> 5) << 8) | numberAt(block, at++, 1);
      length = (first >>> 2) & 7;
      // An offset of 0 repeats the previous one, and its length may have bytes of its own.
      const extra = given === 0 ? length - 4 : 0;
      if (given !== 0) offset = given;
      if (extra > 0) {
        length = numberAt(block, at, extra) + REPEAT_BASES[extra - 1]!;
        at += extra;
      }
      length += 4;
    } else {
      const size = tag === Tag.copy2 ? 2 : 4;
      offset = numberAt(block, at, size);
      at += size;
    }
    if (at > block.length || offset === 0 || offset > to || to + length > total) return undefined;
    // The source may overlap the destination, so the copy goes forward byte by byte.
    for (const end = to + length; to < end; to++) output[to] = output[to - offset]!;
  }
  return to === total ? output : undefined;
}

/** Reads a little-endian number. Bytes beyond the end count as 0. */
export function numberAt(bytes: Uint8Array, at: number, size: number): number {
  let value = 0;
  for (let i = size - 1; i >= 0; i--) value = value * 256 + (bytes[at + i] ?? 0);
  return value;
}
