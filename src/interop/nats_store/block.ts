/** Reads the records of a message block, `N.blk`. */
import { sameBytes, viewOf } from "../../protocol/bytes/bytes.ts";
import { HighwayHash } from "../../protocol/bytes/highway_hash.ts";
import { CHUNK_HEADER_SIZE, chunkSize, CorruptStream, decodeChunk } from "../../protocol/bytes/s2_stream.ts";
import { fromHalves, type Nanos, type Offset, type Sequence } from "../../protocol/units.ts";
import { CHECKSUM_SIZE, checksumKey } from "./checksum.ts";
import { BinaryFields, CorruptFile } from "./fields.ts";

export interface StoredMessage {
  readonly sequence: Sequence;
  readonly timestamp: Nanos;
  readonly subject: Uint8Array;
  /** As on the wire, from `NATS/1.0` to the empty line; empty if the message has none. */
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
}

/**
 * - `placeholder`: the sequence is used and has no message.
 * - `tombstone`: the message of this sequence, in this block or an earlier one, is deleted.
 * - `corrupt`: a record with a wrong checksum, or the rest of the block after an impossible length.
 * - `torn`: the block ends in an incomplete record, or in zeros.
 */
export type RecordKind = "message" | "placeholder" | "tombstone" | "corrupt" | "torn";

/** Length (4 bytes), sequence (8), timestamp (8) and the length of the subject (2). */
const HEAD = 22;
const HEADERS_LENGTH = 4;
const RECORD_MAX = 32 * 1024 * 1024;
const TOP_BIT = 0x8000_0000;
const TOMBSTONE_BIT = 0x4000_0000;
/** nats-server's blocks have up to 16 MiB and one more record. */
export const BLOCK_MAX = 128 * 1024 * 1024;
const COMPRESSED = new Uint8Array([0x63, 0x6d, 0x70, 1]);

/** A cursor over a plain block. It allocates nothing per record. */
export class BlockReader {
  /** The extent of the current record. */
  start: Offset = 0;
  end: Offset = 0;
  /** The sequence of the current message, placeholder or tombstone. */
  sequence: Sequence = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #hash: HighwayHash;
  readonly #sum = new Uint8Array(CHECKSUM_SIZE);
  #subjectEnd: Offset = 0;
  #headersStart: Offset = 0;
  #payloadStart: Offset = 0;

  constructor(bytes: Uint8Array, stream: string, number: number) {
    this.#bytes = bytes;
    this.#view = viewOf(bytes);
    this.#hash = new HighwayHash(checksumKey(`${stream}-${number}`));
  }

  /** Advances to the next record. Returns `undefined` at the end. `verify: false` is for a block that was verified before. */
  next(verify = true): RecordKind | undefined {
    const view = this.#view;
    const size = this.#bytes.length;
    const start = this.start = this.end;
    if (start === size) return undefined;
    this.end = size;
    if (size - start < HEAD) return "torn";
    const word = view.getUint32(start, true);
    const length = word & ~TOP_BIT;
    this.#subjectEnd = start + HEAD + view.getUint16(start + 20, true);
    this.#headersStart = this.#payloadStart = this.#subjectEnd + (word >= TOP_BIT ? HEADERS_LENGTH : 0);
    const payloadEnd = start + length - CHECKSUM_SIZE;
    if (payloadEnd < this.#headersStart || length > RECORD_MAX) {
      return this.#bytes.subarray(start).every((byte) => byte === 0) ? "torn" : "corrupt";
    }
    if (start + length > size) return "torn";
    this.end = start + length;
    if (word >= TOP_BIT) this.#payloadStart += view.getUint32(this.#subjectEnd, true);
    const upper = view.getUint32(start + 8, true);
    this.sequence = fromHalves(view.getUint32(start + 4, true), upper & (TOMBSTONE_BIT - 1));
    if (this.#payloadStart > payloadEnd || !Number.isSafeInteger(this.sequence)) return "corrupt";
    if (verify && !this.#hasRightChecksum()) return "corrupt";
    if ((upper & TOMBSTONE_BIT) !== 0) return "tombstone";
    if (upper >= TOP_BIT || this.sequence === 0) return "placeholder";
    return !verify || this.#hasSubject() ? "message" : "corrupt";
  }

  get timestamp(): Nanos {
    return this.timestampAt(this.start);
  }

  timestampAt(start: Offset): Nanos {
    return this.#view.getBigInt64(start + 12, true);
  }

  /** Returns the current message, as views of the block. */
  message(): StoredMessage {
    const bytes = this.#bytes;
    return {
      sequence: this.sequence,
      timestamp: this.timestamp,
      subject: bytes.subarray(this.start + HEAD, this.#subjectEnd),
      headers: bytes.subarray(this.#headersStart, this.#payloadStart),
      payload: bytes.subarray(this.#payloadStart, this.end - CHECKSUM_SIZE),
    };
  }

  /** The subject's length has no checksum. A subject with white space would break the protocol line that delivers it. */
  #hasSubject(): boolean {
    for (let at = this.start + HEAD; at < this.#subjectEnd; at++) {
      const byte = this.#bytes[at]!;
      if (byte === 0x20 || byte === 0x09 || byte === 0x0a || byte === 0x0d) return false;
    }
    return this.#subjectEnd > this.start + HEAD;
  }

  /** The checksum covers everything but the lengths. */
  #hasRightChecksum(): boolean {
    const bytes = this.#bytes;
    const payloadEnd = this.end - CHECKSUM_SIZE;
    this.#hash.add(bytes.subarray(this.start + 4, this.start + 20));
    if (this.#headersStart === this.#subjectEnd) this.#hash.add(bytes.subarray(this.start + HEAD, payloadEnd));
    else {
      this.#hash.add(bytes.subarray(this.start + HEAD, this.#subjectEnd));
      this.#hash.add(bytes.subarray(this.#headersStart, payloadEnd));
    }
    this.#hash.write(this.#sum, 0);
    return sameBytes(this.#sum, 0, CHECKSUM_SIZE, bytes, payloadEnd, this.end);
  }
}

/** Needs only the beginning of the block. */
export function mayBeCompressed(bytes: Uint8Array): boolean {
  return sameBytes(bytes, 0, Math.min(bytes.length, COMPRESSED.length), COMPRESSED, 0, COMPRESSED.length);
}

/** Returns the plain block, which is `bytes` itself unless the block is compressed. Throws CorruptFile. */
export function decompressBlock(
  bytes: Uint8Array,
  allocate: (size: number) => Uint8Array = (size) => new Uint8Array(size),
): Uint8Array {
  if (!mayBeCompressed(bytes)) return bytes;
  const fields = new BinaryFields(bytes.subarray(COMPRESSED.length));
  const size = fields.unsigned();
  const rest = fields.rest();
  // The length of one plain record has the same four bytes as the mark. An S2 stream begins with its identifier.
  if (rest[0] !== 0xff && bytes.length >= viewOf(COMPRESSED).getUint32(0, true)) return bytes;
  if (size > BLOCK_MAX || size < CHECKSUM_SIZE || rest.length < CHECKSUM_SIZE) {
    throw new CorruptFile(`it claims ${size} bytes before compression`);
  }
  // The last record's checksum follows the stream, uncompressed.
  const stream = rest.subarray(0, rest.length - CHECKSUM_SIZE);
  const plain = allocate(size);
  let filled = 0;
  try {
    for (let at = 0; at < stream.length;) {
      const end = at + CHUNK_HEADER_SIZE > stream.length ? Infinity : at + chunkSize(stream, at);
      if (end > stream.length) throw new CorruptStream("a chunk is incomplete");
      const data = decodeChunk(stream.subarray(at, at = end));
      if (filled + data.length > size - CHECKSUM_SIZE) throw new CorruptStream("it is longer than it claims");
      plain.set(data, filled);
      filled += data.length;
    }
    if (filled < size - CHECKSUM_SIZE) throw new CorruptStream("it is shorter than it claims");
  } catch (error) {
    if (!(error instanceof CorruptStream)) throw error;
    throw new CorruptFile(`it cannot be decompressed: ${error.message}`, { cause: error });
  }
  plain.set(rest.subarray(stream.length), filled);
  return plain;
}
