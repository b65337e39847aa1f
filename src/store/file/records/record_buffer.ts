/** A write buffer of typed records. */
import type { Offset } from "../../../protocol/units.ts";
import { varintLength, writeVarint } from "../../../protocol/bytes/varint.ts";
import { type Checksum, HEADER_SIZE, writeHeader } from "../format/mod.ts";

const FIRST_SIZE = 256;
/** A buffer that grew beyond this size is freed when it is cleared, because every channel has several. */
const KEPT_SIZE = 4 * 1024;
const FIELD_1 = 0x08, FIELD_2 = 0x10;

export class RecordBuffer {
  #bytes = new Uint8Array(FIRST_SIZE);
  length = 0;
  readonly #checksum: Checksum;

  constructor(checksum: Checksum) {
    this.#checksum = checksum;
  }

  /** A view of the records in their on-disk form. */
  get bytes(): Uint8Array {
    return this.#bytes.subarray(0, this.length);
  }

  /** Adds a record whose payload `write` puts at an offset of the buffer; `size` is its length. */
  add(type: number, size: number, write: (into: Uint8Array, at: Offset) => void): void {
    this.#reserve(HEADER_SIZE + size);
    write(this.#bytes, this.length + HEADER_SIZE);
    this.#seal(type, size);
  }

  /** Adds a record with two varints, fields 1 and 2: the form of deliveries and acks. */
  addPair(type: number, first: number, second: number): void {
    const size = (first > 0 ? 1 + varintLength(first) : 0) + (second > 0 ? 1 + varintLength(second) : 0);
    this.#reserve(HEADER_SIZE + size);
    const bytes = this.#bytes;
    let at = this.length + HEADER_SIZE;
    if (first > 0) {
      bytes[at] = FIELD_1;
      at = writeVarint(bytes, at + 1, first);
    }
    if (second > 0) {
      bytes[at] = FIELD_2;
      writeVarint(bytes, at + 1, second);
    }
    this.#seal(type, size);
  }

  #seal(type: number, size: number): void {
    writeHeader(this.#bytes, this.length, type, size, this.#checksum);
    this.length += HEADER_SIZE + size;
  }

  #reserve(size: number): void {
    const needed = this.length + size;
    if (needed <= this.#bytes.length) return;
    const larger = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    larger.set(this.bytes);
    this.#bytes = larger;
  }

  /** Removes the first `length` bytes, which end with a record. */
  dropFirst(length: number): void {
    if (length === this.length) return this.clear();
    this.#bytes.copyWithin(0, length, this.length);
    this.length -= length;
  }

  clear(): void {
    this.length = 0;
    if (this.#bytes.length > KEPT_SIZE) this.#bytes = new Uint8Array(FIRST_SIZE);
  }
}
