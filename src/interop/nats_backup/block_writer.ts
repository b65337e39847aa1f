/** Writes a stream's message block in the format of nats-server 2.9 and later. */
import { checksumKey } from "../nats_store/formats.ts";
import { HighwayHash } from "../../protocol/bytes/highway_hash.ts";
import type { LoadedMessage } from "../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

/** Length, sequence, time and the subject's length. */
const HEAD = 22;
const HEADERS_LENGTH = 4;
const HASH = 8;
const HAS_HEADERS = 0x8000_0000;
/** Flags in the upper half of the sequence. */
const PLACEHOLDER = 0x8000_0000;
const TOMBSTONE = 0x4000_0000;
const UPPER = 0x1_0000_0000;
const NONE = new Uint8Array(0);

/** nats-server takes a longer record for corruption. */
export const RECORD_MAX = 32 * 1024 * 1024;
export const SUBJECT_MAX = 0xffff;

export function recordSize({ subject, headers, payload }: LoadedMessage): number {
  return HEAD + subject.length + (headers.length === 0 ? 0 : HEADERS_LENGTH + headers.length) + payload.length + HASH;
}

export class BlockWriter {
  readonly #hash: HighwayHash;
  #bytes = new Uint8Array(1024);
  #view = new DataView(this.#bytes.buffer);
  size = 0;

  constructor(stream: string, readonly number: number) {
    this.#hash = new HighwayHash(checksumKey(`${stream}-${number}`));
  }

  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.size);
  }

  add(message: LoadedMessage): void {
    this.#write(message, 0);
  }

  /** Records that this sequence has no message. */
  addPlaceholder(sequence: Sequence, timestamp: Nanos = 0n): void {
    this.#write({ sequence, timestamp, subject: NONE, headers: NONE, payload: NONE }, PLACEHOLDER);
  }

  addTombstone(sequence: Sequence, timestamp: Nanos): void {
    this.#write({ sequence, timestamp, subject: NONE, headers: NONE, payload: NONE }, TOMBSTONE);
  }

  #write(message: LoadedMessage, flag: number): void {
    const { sequence, timestamp, subject, headers, payload } = message;
    const length = recordSize(message);
    this.#reserve(length);
    const at = this.size;
    const [bytes, view] = [this.#bytes, this.#view];
    const end = at + length - HASH;
    const subjectEnd = at + HEAD + subject.length;
    view.setUint32(at, length + (headers.length === 0 ? 0 : HAS_HEADERS), true);
    view.setUint32(at + 4, sequence % UPPER, true);
    view.setUint32(at + 8, Math.floor(sequence / UPPER) + flag, true);
    view.setBigInt64(at + 12, timestamp, true);
    view.setUint16(at + 20, subject.length, true);
    bytes.set(subject, at + HEAD);
    if (headers.length > 0) {
      view.setUint32(subjectEnd, headers.length, true);
      bytes.set(headers, subjectEnd + HEADERS_LENGTH);
    }
    bytes.set(payload, end - payload.length);
    // The checksum covers everything but the lengths.
    this.#hash.add(bytes.subarray(at + 4, at + 20));
    this.#hash.add(subject);
    this.#hash.add(bytes.subarray(end - payload.length - headers.length, end));
    this.#hash.write(bytes, end);
    this.size += length;
  }

  #reserve(length: number): void {
    if (this.size + length <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(2 * this.#bytes.length, this.size + length));
    larger.set(this.bytes);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}
