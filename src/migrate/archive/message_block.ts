/** Writes a stream's message block in the format of nats-server 2.9 and later. */
import { HighwayHash } from "../../protocol/highway_hash.ts";

/** Length, sequence, time and the subject's length. */
const HEAD = 22;
const HASHED_HEAD = 16;
const HASH = 8;
/** Set in the upper half of a sequence that has no message. */
const MISSING = 0x80000000;
const UPPER = 0x100000000;

export class MessageBlock {
  readonly #subject: Uint8Array;
  readonly #hash: HighwayHash;
  #bytes = new Uint8Array(64 * 1024);
  #view = new DataView(this.#bytes.buffer);
  #size = 0;

  /** `key`: 32 bytes derived from the file's name. */
  constructor(subject: Uint8Array, key: Uint8Array) {
    this.#subject = subject;
    this.#hash = new HighwayHash(key);
  }

  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#size);
  }

  get size(): number {
    return this.#size;
  }

  add(sequence: number, time: bigint, data: Uint8Array): void {
    this.#write(Math.floor(sequence / UPPER), sequence, time, this.#subject, data);
  }

  /** Records that this sequence has no message. */
  addMissing(sequence: number): void {
    this.#write((Math.floor(sequence / UPPER) | MISSING) >>> 0, sequence, 0n, NOTHING, NOTHING);
  }

  #write(upper: number, sequence: number, time: bigint, subject: Uint8Array, data: Uint8Array): void {
    const length = HEAD + subject.length + data.length + HASH;
    this.#makeRoom(length);
    const at = this.#size;
    const view = this.#view;
    view.setUint32(at, length, true);
    view.setUint32(at + 4, sequence % UPPER, true);
    view.setUint32(at + 8, upper, true);
    view.setBigInt64(at + 12, time, true);
    view.setUint16(at + 20, subject.length, true);
    this.#bytes.set(subject, at + HEAD);
    this.#bytes.set(data, at + HEAD + subject.length);
    this.#hash.add(this.#bytes.subarray(at + 4, at + 4 + HASHED_HEAD));
    this.#hash.add(this.#bytes.subarray(at + HEAD, at + length - HASH));
    this.#hash.write(this.#bytes, at + length - HASH);
    this.#size += length;
  }

  #makeRoom(length: number): void {
    if (this.#size + length <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(2 * this.#bytes.length, this.#size + length));
    larger.set(this.bytes);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

const NOTHING = new Uint8Array(0);
