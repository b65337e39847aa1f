/** CRC-32 with a configurable polynomial, used by the files of the store. */
import { crc32 } from "node:zlib";
import { crcByTables, crcTables } from "../../../protocol/bytes/crc_tables.ts";
import type { Offset } from "../../../protocol/units.ts";

/** The IEEE polynomial in reversed form: the default of the option `file_crc_poly`. */
export const IEEE = 0xedb88320;

/** Below this many bytes the tables are faster than the call into zlib. */
const ZLIB_MIN_BYTES = 64;

/** Computes checksums for one polynomial. Results are unsigned 32-bit numbers. */
export class Checksum {
  readonly #ieee: boolean;
  readonly #tables: Uint32Array;

  /** `polynomial`: 1 to 0xffffffff, reversed form. */
  constructor(polynomial: number = IEEE) {
    this.#ieee = polynomial === IEEE;
    this.#tables = crcTables(polynomial);
  }

  /** The checksum of `bytes[start, end)`. */
  of(bytes: Uint8Array, start: Offset, end: Offset): number {
    if (this.#ieee && end - start >= ZLIB_MIN_BYTES) return crc32(bytes.subarray(start, end)) >>> 0;
    return crcByTables(this.#tables, bytes, start, end);
  }

  /** Returns the checksum of an index entry: seven little-endian 32-bit words from `at`. */
  ofEntry(words: Uint32Array, at: number): number {
    return entryChecksum(this.#tables, words, at);
  }

  /** The number of the first of `count` index entries whose last word is not its checksum; `count` if there is none. */
  firstWrongEntry(words: Uint32Array, count: number): number {
    const tables = this.#tables;
    for (let i = 0, at = 0; i < count; i++, at += 8) {
      if (entryChecksum(tables, words, at) !== words[at + 7]) return i;
    }
    return count;
  }
}

function entryChecksum(t: Uint32Array, words: Uint32Array, at: number): number {
  let crc = twoWords(t, words[at]! ^ -1, words[at + 1]!);
  crc = twoWords(t, crc ^ words[at + 2]!, words[at + 3]!);
  crc = twoWords(t, crc ^ words[at + 4]!, words[at + 5]!);
  crc ^= words[at + 6]!;
  crc = t[768 + (crc & 0xff)]! ^ t[512 + ((crc >>> 8) & 0xff)]! ^ t[256 + ((crc >>> 16) & 0xff)]! ^ t[crc >>> 24]!;
  return ~crc >>> 0;
}

/** Slicing-by-8: the eight table lookups are independent of each other. */
function twoWords(t: Uint32Array, crc: number, next: number): number {
  return t[1792 + (crc & 0xff)]! ^ t[1536 + ((crc >>> 8) & 0xff)]! ^ t[1280 + ((crc >>> 16) & 0xff)]! ^
    t[1024 + (crc >>> 24)]! ^ t[768 + (next & 0xff)]! ^ t[512 + ((next >>> 8) & 0xff)]! ^
    t[256 + ((next >>> 16) & 0xff)]! ^ t[next >>> 24]!;
}
