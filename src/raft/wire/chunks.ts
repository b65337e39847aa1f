/**
 * Splits messages that exceed NATS's `max_payload` into chunks.
 *
 *     0 u32 CRC-32C of the rest   4 u32 0xffffffff (an impossible head length, which marks a chunk)
 *     8 8 bytes boot id of the sender   16 text from   varint number of the message   varint chunk   varint chunks   bytes
 *
 * A message is lost unless its chunks arrive in order. This layer does not retransmit.
 */
import { joined } from "../../protocol/bytes/bytes.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";
import { crc32c } from "./checksums.ts";

const CHUNK_MARK = 0xffffffff;
/** An upper bound on a chunk's header. */
const OVERHEAD_BYTES = 512;
/** The largest NATS message (`max_pending`, 64 MiB) plus its envelopes. */
const MAX_MESSAGE_BYTES = 65 * 1024 * 1024;
/** Leaves room for the head of an append. A larger entry would never reach a follower, and would block all later ones. */
export const MAX_ENTRY_BYTES = MAX_MESSAGE_BYTES - 64 * 1024;

/** Whether these bytes are a chunk rather than a whole message. */
export function isChunk(bytes: Uint8Array, start = 0): boolean {
  return bytes.length >= start + 8 && bytes[start + 4] === 0xff && bytes[start + 5] === 0xff &&
    bytes[start + 6] === 0xff && bytes[start + 7] === 0xff;
}

/** Splits `message` into chunks of at most `limit` bytes. */
export function cutIntoChunks(
  message: Uint8Array,
  from: string,
  boot: string,
  number: number,
  limit: number,
): Uint8Array[] {
  const size = Math.max(limit - OVERHEAD_BYTES, 1024);
  const count = Math.ceil(message.length / size);
  const writer = new ByteWriter();
  const pieces: Uint8Array[] = [];
  for (let i = 0; i < count; i++) {
    writer.u32(0);
    writer.u32(CHUNK_MARK);
    writer.hex(boot);
    writer.text(from);
    writer.number(number);
    writer.number(i);
    writer.number(count);
    writer.bytes(message.subarray(i * size, Math.min(message.length, (i + 1) * size)));
    writer.setU32(0, writer.checksum(4, writer.length));
    pieces.push(writer.take());
  }
  return pieces;
}

interface Unfinished {
  readonly boot: string;
  readonly number: number;
  readonly count: number;
  readonly pieces: Uint8Array[];
  bytes: number;
}

/** Reassembles messages, one at a time per sender. */
export class Reassembly {
  readonly #bySender = new Map<string, Unfinished>();
  readonly #limit: number;
  /** The number of messages dropped for a missing chunk or an excessive size. */
  lost = 0;

  /** Messages above `limit` bytes are dropped. */
  constructor(limit = MAX_MESSAGE_BYTES) {
    this.#limit = limit;
  }

  /** The number of senders with an incomplete message. */
  get senders(): number {
    return this.#bySender.size;
  }

  /** The size of the incomplete messages. */
  get bytes(): number {
    let sum = 0;
    for (const { bytes } of this.#bySender.values()) sum += bytes;
    return sum;
  }

  /** Adds a chunk and retains its bytes. Returns the message once it is complete. Throws Malformed. */
  take(bytes: Uint8Array): Uint8Array | undefined {
    const reader = new ByteReader(bytes);
    if (reader.u32() !== crc32c(bytes, 4)) throw new Malformed("checksum of a piece", 0);
    reader.u32();
    const boot = reader.hex(8);
    const from = reader.text();
    const number = reader.number();
    const piece = reader.number();
    const count = reader.number();
    if (piece >= count) throw new Malformed(`piece ${piece} of ${count}`, reader.at);
    const unfinished = this.#unfinished(from, boot, number, piece, count);
    if (unfinished === undefined) return undefined;
    const data = reader.rest();
    unfinished.pieces.push(data);
    unfinished.bytes += data.length;
    if (unfinished.bytes > this.#limit) return this.#giveUp(from);
    if (unfinished.pieces.length < count) return undefined;
    this.#bySender.delete(from);
    return joined(unfinished.pieces);
  }

  /** Drops the incomplete messages after a lost connection. */
  clear(): void {
    this.#bySender.clear();
  }

  #unfinished(from: string, boot: string, number: number, piece: number, count: number): Unfinished | undefined {
    const known = this.#bySender.get(from);
    const fits = known !== undefined && known.boot === boot && known.number === number && known.count === count &&
      known.pieces.length === piece;
    if (fits) return known;
    if (known !== undefined) this.#giveUp(from);
    if (piece > 0) return undefined;
    const fresh = { boot, number, count, pieces: [], bytes: 0 };
    this.#bySender.set(from, fresh);
    if (this.#bySender.size > 64) this.#giveUp(this.#bySender.keys().next().value!);
    return fresh;
  }

  #giveUp(from: string): undefined {
    this.lost++;
    this.#bySender.delete(from);
    return undefined;
  }
}
