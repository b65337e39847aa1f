/**
 * A link carries frames, each a little-endian u32 length followed by that many bytes. A frame is a message, or an empty
 * ping to which any byte is the reply. On an encrypted link, frames travel inside records, which are frames themselves.
 */
import { Malformed } from "../../protocol/bytes/varint.ts";
import { writeU32 } from "../../protocol/bytes/bytes.ts";

export const LENGTH_BYTES = 4;
/** The largest NATS message (`max_pending`, 64 MiB) plus its envelopes. */
const MAX_FRAME = 66 * 1024 * 1024;
const READ_SIZE = 64 * 1024;
/** A send buffer above this size is released after a write that used little of it. */
const MAX_KEPT = 1024 * 1024;
/** A send buffer above this size is always released. */
const MAX_REUSED = 4 * 1024 * 1024;

/** Splits a byte stream into frames. A frame that exceeds the read buffer is read straight into a buffer of its own. */
export class FrameReader {
  readonly #buffer = new Uint8Array(READ_SIZE);
  #start = 0;
  #end = 0;
  /** The large frame that is being read, and how much of it has arrived. */
  #large: Uint8Array | undefined;
  #arrived = 0;

  /** Returns the buffer to read into, which invalidates earlier frames. Throws Malformed for an invalid length. */
  freeSpace(): Uint8Array {
    if (this.#large !== undefined) return this.#large.subarray(this.#arrived);
    const buffer = this.#buffer;
    const start = this.#start;
    const waiting = this.#end - start;
    const needed = waiting < LENGTH_BYTES ? LENGTH_BYTES : LENGTH_BYTES + lengthAt(buffer, start);
    if (needed > MAX_FRAME) throw new Malformed(`frame of ${needed} bytes`, 0);
    this.#start = 0;
    if (needed <= buffer.length) {
      if (start > 0) buffer.copyWithin(0, start, start + waiting);
      this.#end = waiting;
      return buffer.subarray(waiting);
    }
    this.#end = 0;
    this.#large = new Uint8Array(needed - LENGTH_BYTES);
    this.#large.set(buffer.subarray(start + LENGTH_BYTES, start + waiting));
    this.#arrived = waiting - LENGTH_BYTES;
    return this.#large.subarray(this.#arrived);
  }

  /** `count` bytes were read. */
  filled(count: number): void {
    if (this.#large === undefined) this.#end += count;
    else this.#arrived += count;
  }

  /** Returns the next complete frame, which is valid until {@link freeSpace} is called. */
  next(): Uint8Array | undefined {
    const large = this.#large;
    if (large !== undefined) {
      if (this.#arrived < large.length) return undefined;
      this.#large = undefined;
      return large;
    }
    const start = this.#start + LENGTH_BYTES;
    if (start > this.#end) return undefined;
    const end = start + lengthAt(this.#buffer, this.#start);
    if (end > this.#end) return undefined;
    this.#start = end;
    return this.#buffer.subarray(start, end);
  }

  /** Returns the bytes in a form that stays valid. They are copied only if they lie in the read buffer. */
  keep(bytes: Uint8Array): Uint8Array {
    return bytes.buffer === this.#buffer.buffer ? bytes.slice() : bytes;
  }
}

/** The frames in a record. Throws Malformed. */
export function* framesIn(record: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < record.length;) {
    const start = at + LENGTH_BYTES;
    const end = start <= record.length ? start + lengthAt(record, at) : Infinity;
    if (end > record.length) throw new Malformed("frame cut off", at);
    yield record.subarray(start, end);
    at = end;
  }
}

/** Collects frames until they are sent. */
export class FrameBuffer {
  #bytes = new Uint8Array(READ_SIZE);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** Adds a frame that consists of these parts. */
  add(parts: readonly Uint8Array[]): void {
    const size = lengthOf(parts);
    const end = this.#length + LENGTH_BYTES + size;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(end, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = larger;
    }
    writeU32(this.#bytes, this.#length, size);
    this.#length += LENGTH_BYTES;
    for (const part of parts) {
      this.#bytes.set(part, this.#length);
      this.#length += part.length;
    }
  }

  /** Returns the frames as a view that is valid until something is added after {@link clear}. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  clear(): void {
    const limit = this.#length > READ_SIZE ? MAX_REUSED : MAX_KEPT;
    this.#length = 0;
    if (this.#bytes.length > limit) this.#bytes = new Uint8Array(READ_SIZE);
  }
}

export function lengthOf(parts: readonly Uint8Array[]): number {
  let length = 0;
  for (const part of parts) length += part.length;
  return length;
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24) >>> 0;
}
