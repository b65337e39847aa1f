/**
 * Reads the MessagePack values of a Go node's log. Strings and bytes are both "raw"; the old and the new formats are
 * accepted.
 */
import type { Offset } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";

/** A value with more elements is corrupt. */
const MAX_PARTS = 1_000_000;

/** Reads values in sequence. All methods throw Malformed. */
export class PackReader {
  readonly #view: DataView;

  constructor(readonly bytes: Uint8Array, public at: Offset = 0) {
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Reads a map header and returns the number of pairs. */
  map(): number {
    const head = this.#byte();
    if (head >= 0x80 && head <= 0x8f) return head & 0x0f;
    if (head === 0xde) return this.#number(2);
    if (head === 0xdf) return this.#checkedCount(this.#number(4));
    throw this.#unexpected(head, "a map");
  }

  /** Reads an array header and returns the number of values; 0 for nil. */
  array(): number {
    const head = this.#byte();
    if (head === 0xc0) return 0;
    if (head >= 0x90 && head <= 0x9f) return head & 0x0f;
    if (head === 0xdc) return this.#number(2);
    if (head === 0xdd) return this.#checkedCount(this.#number(4));
    throw this.#unexpected(head, "an array");
  }

  /** A whole number from 0 to 2^53. */
  number(): number {
    const head = this.#byte();
    if (head <= 0x7f) return head;
    if (head >= 0xcc && head <= 0xcf) return this.#number(1 << (head - 0xcc));
    if (head >= 0xd0 && head <= 0xd3) return this.#number(1 << (head - 0xd0));
    throw this.#unexpected(head, "a number");
  }

  /** Reads a string or bytes as a view; empty for nil. */
  raw(): Uint8Array {
    const head = this.#byte();
    const length = this.#rawLength(head);
    if (length === undefined) throw this.#unexpected(head, "text or bytes");
    return this.#take(length);
  }

  text(): string {
    return new TextDecoder().decode(this.raw());
  }

  skip(depth = 0): void {
    if (depth > 16) throw new Malformed("values within values without end", this.at);
    const head = this.#byte();
    if (head <= 0x7f || head >= 0xe0 || head === 0xc0 || head === 0xc2 || head === 0xc3) return;
    const length = this.#rawLength(head);
    if (length !== undefined) return void this.#take(length);
    if (head >= 0xcc && head <= 0xd3) return void this.#take(1 << ((head - 0xcc) & 3));
    if (head === 0xca || head === 0xcb) return void this.#take(head === 0xca ? 4 : 8);
    if (head >= 0xd4 && head <= 0xd8) return void this.#take(1 + (1 << (head - 0xd4)));
    if (head >= 0xc7 && head <= 0xc9) return void this.#take(1 + this.#number(1 << (head - 0xc7)));
    this.at--;
    const isMap = (head & 0xf0) === 0x80 || head === 0xde || head === 0xdf;
    for (let left = isMap ? 2 * this.map() : this.array(); left > 0; left--) this.skip(depth + 1);
  }

  #rawLength(head: number): number | undefined {
    if (head === 0xc0) return 0;
    if (head >= 0xa0 && head <= 0xbf) return head & 0x1f;
    if (head === 0xd9 || head === 0xc4) return this.#number(1);
    if (head === 0xda || head === 0xc5) return this.#number(2);
    if (head === 0xdb || head === 0xc6) return this.#number(4);
    return undefined;
  }

  #byte(): number {
    if (this.at >= this.bytes.length) throw new Malformed("value ends early", this.at);
    return this.bytes[this.at++]!;
  }

  #take(length: number): Uint8Array {
    if (this.at + length > this.bytes.length) throw new Malformed("value ends early", this.at);
    this.at += length;
    return this.bytes.subarray(this.at - length, this.at);
  }

  #number(size: number): number {
    const start = this.at;
    this.#take(size);
    if (size === 1) return this.#view.getUint8(start);
    if (size === 2) return this.#view.getUint16(start);
    if (size === 4) return this.#view.getUint32(start);
    const value = Number(this.#view.getBigUint64(start));
    if (!Number.isSafeInteger(value)) throw new Malformed("number above 2^53", start);
    return value;
  }

  #checkedCount(count: number): number {
    if (count > MAX_PARTS) throw new Malformed(`${count} parts`, this.at);
    return count;
  }

  #unexpected(head: number, wanted: string): Malformed {
    return new Malformed(`0x${head.toString(16)} instead of ${wanted}`, this.at - 1);
  }
}
