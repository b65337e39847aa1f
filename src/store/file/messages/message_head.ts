/** Parses the fields of a stored message that its index entry contains. */
import { Malformed, VarintReader } from "../../../protocol/bytes/varint.ts";
import type { Offset, Sequence } from "../../../protocol/units.ts";
import { placeEntry, TIME_HIGH, TIME_LOW } from "../format/mod.ts";

export class MessageHead {
  sequence: Sequence = 0;
  /** Bytes of the message. */
  size = 0;
  #time = 0n;
  readonly #reader = new VarintReader();

  /** Throws Malformed. */
  read(bytes: Uint8Array, start: Offset, end: Offset): void {
    const reader = this.#reader;
    reader.reset(bytes, start, end);
    let sequence = 0;
    let time = 0n;
    while (!reader.done) {
      const tag = reader.readNumber();
      if (tag < 8) throw new Malformed("field number 0", reader.at);
      if (tag === 0x08) sequence = reader.readNumber();
      else if (tag === 0x28) time = reader.readInt64();
      else if (tag >> 3 <= 5 && (tag & 7) !== 2) {
        throw new Malformed(`wire type ${tag & 7} for field ${tag >> 3}`, reader.at);
      } else reader.skip(tag & 7);
    }
    this.sequence = sequence;
    this.size = end - start;
    this.#time = time;
  }

  /** Like {@link read}, but returns `false` and changes nothing if the message is malformed. */
  tryRead(bytes: Uint8Array, start: Offset, end: Offset): boolean {
    try {
      this.read(bytes, start, end);
      return true;
    } catch (error) {
      if (error instanceof Malformed) return false;
      throw error;
    }
  }

  /** Fills its index entry, except for the checksum. */
  describe(words: Uint32Array, at: number, offset: Offset): void {
    placeEntry(words, at, this.sequence, offset, this.size);
    words[at + TIME_LOW] = Number(BigInt.asUintN(32, this.#time));
    words[at + TIME_HIGH] = Number(BigInt.asUintN(32, this.#time >> 32n));
  }
}
