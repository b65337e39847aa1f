/** The S2 stream format, which is Snappy's framing: chunks of one type byte, three length bytes and a body. */
import { latin1 } from "./bytes.ts";
import { crcByTables, crcTables } from "./crc_tables.ts";
import { blockHeader, decodeBlock, encodeBlock, MAX_ENCODER_INPUT, maxEncodedLength, numberAt } from "./s2_block.ts";

export const CHUNK_HEADER_SIZE = 4;
/** A stream begins with this chunk, and may repeat it. */
export const STREAM_IDENTIFIER: Uint8Array = new Uint8Array([0xff, 6, 0, 0, ...new TextEncoder().encode("S2sTwO")]);

const Type = { compressed: 0, uncompressed: 1, firstSkippable: 0x80, identifier: 0xff } as const;
const CHECKSUM_SIZE = 4;
/** The largest block that the format allows. */
const MAX_BLOCK = 4 * 1024 * 1024;

let castagnoli: Uint32Array | undefined;

/** The stream is not valid S2. */
export class CorruptStream extends Error {}

/** Returns the chunks that carry `bytes`. Blocks that do not shrink are stored uncompressed. */
export function encodeChunks(bytes: Uint8Array, compress: boolean): Uint8Array {
  const blocks = Math.ceil(bytes.length / MAX_ENCODER_INPUT);
  const output = new Uint8Array(maxEncodedLength(bytes.length) + blocks * (CHUNK_HEADER_SIZE + CHECKSUM_SIZE));
  const view = new DataView(output.buffer);
  let at = 0;
  for (let from = 0; from < bytes.length; from += MAX_ENCODER_INPUT) {
    const block = bytes.subarray(from, from + MAX_ENCODER_INPUT);
    const start = at + CHUNK_HEADER_SIZE + CHECKSUM_SIZE;
    const encodedEnd = compress ? encodeBlock(block, output, start) : Infinity;
    const end = Math.min(encodedEnd, start + block.length);
    const type = encodedEnd < start + block.length ? Type.compressed : Type.uncompressed;
    if (type === Type.uncompressed) output.set(block, start);
    view.setUint32(at, ((end - at - CHUNK_HEADER_SIZE) << 8) | type, true);
    view.setUint32(at + CHUNK_HEADER_SIZE, checksumOf(block), true);
    at = end;
  }
  return output.subarray(0, at);
}

/** Returns the size, with its header, of the chunk that begins at `at`. Throws CorruptStream. */
export function chunkSize(bytes: Uint8Array, at: number): number {
  const length = numberAt(bytes, at + 1, 3);
  if (length > maxEncodedLength(MAX_BLOCK)) throw new CorruptStream(`a chunk has ${length} bytes`);
  return CHUNK_HEADER_SIZE + length;
}

/** Returns the most memory that {@link decodeChunk} allocates. */
export function decodingMemory(chunk: Uint8Array): number {
  if (chunk[0] !== Type.compressed) return 0;
  return Math.min(MAX_BLOCK, blockHeader(chunk.subarray(CHUNK_HEADER_SIZE + CHECKSUM_SIZE)).total);
}

/** Returns the data of a whole chunk, which may be empty or a view of `chunk`. Throws CorruptStream. */
export function decodeChunk(chunk: Uint8Array): Uint8Array {
  const type = chunk[0]!;
  if (type === Type.identifier && !["S2sTwO", "sNaPpY"].includes(latin1(chunk, CHUNK_HEADER_SIZE, chunk.length))) {
    throw new CorruptStream("the stream identifier is unknown");
  }
  if (type >= Type.firstSkippable) return chunk.subarray(0, 0);
  if (type > Type.uncompressed) throw new CorruptStream(`the chunk type ${type} is unknown`);
  const body = chunk.subarray(CHUNK_HEADER_SIZE + CHECKSUM_SIZE);
  const data = type === Type.compressed ? decodeBlock(body, MAX_BLOCK) : body;
  if (data === undefined) throw new CorruptStream("a block cannot be decoded");
  if (checksumOf(data) !== numberAt(chunk, CHUNK_HEADER_SIZE, CHECKSUM_SIZE)) {
    throw new CorruptStream("a checksum is wrong");
  }
  return data;
}

/** CRC-32C, masked as the format requires. */
function checksumOf(data: Uint8Array): number {
  const crc = crcByTables(castagnoli ??= crcTables(0x82f63b78), data, 0, data.length);
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
