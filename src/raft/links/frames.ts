/**
 * A link carries frames, each a little-endian u32 length followed by that many bytes. A frame is a message, or an empty
 * ping to which any byte is the reply. On an encrypted link, frames travel inside records, which are frames themselves.
 */
import { Malformed } from "../../protocol/varint.ts";

export const LENGTH_BYTES = 4;
/** The largest NATS message (`max_pending`, 64 MiB) plus its envelopes. */
const MAX_FRAME = 66 * 1024 * 1024;
const READ_SIZE = 64 * 1024;
/** A buffer that grew beyond this size is released once it is empty. */
const MAX_KEPT = 1024 * 1024;

/** Splits a byte stream into frames. */
export class FrameReader {
  #buffer = new Uint8Array(READ_SIZE);
  #start = 0;
  #end = 0;

  /** Returns the buffer to read into, which invalidates earlier frames. Throws Malformed for an invalid length. */
  room(): Uint8Array {
    const waiting = this.#end - this.#start;
    const needed = waiting < LENGTH_BYTES ? LENGTH_BYTES : LENGTH_BYTES + lengthAt(this.#buffer, this.#start);
    if (needed > MAX_FRAME) throw new Malformed(`frame of ${needed} bytes`, 0);
    const size = waiting === 0 && this.#buffer.length > MAX_KEPT ? READ_SIZE : this.#buffer.length;
    if (needed > size || size !== this.#buffer.length) {
      const next = new Uint8Array(Math.max(size, needed + READ_SIZE));
      next.set(this.#buffer.subarray(this.#start, this.#end));
      this.#buffer = next;
    } else if (this.#start > 0) this.#buffer.copyWithin(0, this.#start, this.#end);
    this.#start = 0;
    this.#end = waiting;
    return this.#buffer.subarray(waiting);
  }

  /** `count` bytes were read. */
  filled(count: number): void {
    this.#end += count;
  }

  /** Returns the next complete frame as a view that is valid until {@link room} is called. */
  next(): Uint8Array | undefined {
    const start = this.#start + LENGTH_BYTES;
    if (start > this.#end) return undefined;
    const end = start + lengthAt(this.#buffer, this.#start);
    if (end > this.#end) return undefined;
    this.#start = end;
    return this.#buffer.subarray(start, end);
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

  add(frame: Uint8Array): void {
    const end = this.#length + LENGTH_BYTES + frame.length;
    if (end > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(end, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = larger;
    }
    setLength(this.#bytes, this.#length, frame.length);
    this.#bytes.set(frame, this.#length + LENGTH_BYTES);
    this.#length = end;
  }

  /** Returns the frames as a view that is valid until something is added after {@link clear}. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  clear(): void {
    this.#length = 0;
    if (this.#bytes.length > MAX_KEPT) this.#bytes = new Uint8Array(READ_SIZE);
  }
}

function lengthAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24) >>> 0;
}

export function setLength(bytes: Uint8Array, at: number, length: number): void {
  bytes[at] = length;
  bytes[at + 1] = length >>> 8;
  bytes[at + 2] = length >>> 16;
  bytes[at + 3] = length >>> 24;
}
