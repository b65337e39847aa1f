/** A sparse bitmap of sequences, and nats-server's encoding of one. */
import { fromHalves, type Sequence } from "../../protocol/units.ts";
import { viewOf } from "../../protocol/bytes/bytes.ts";
import { type BinaryFields, CorruptFile } from "./fields.ts";

const PAGE_BITS = 1024;
const MAGIC = 0x16;

export class SequenceSet {
  readonly #pages = new Map<number, Uint8Array>();

  add(sequence: Sequence): void {
    const number = Math.floor(sequence / PAGE_BITS);
    let page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, page = new Uint8Array(PAGE_BITS / 8));
    const bit = sequence % PAGE_BITS;
    page[bit >> 3]! |= 1 << (bit & 7);
  }

  has(sequence: Sequence): boolean {
    const page = this.#pages.get(Math.floor(sequence / PAGE_BITS));
    const bit = sequence % PAGE_BITS;
    return page !== undefined && (page[bit >> 3]! & (1 << (bit & 7))) !== 0;
  }
}

/** The encoding is a list of bitmaps, each with the sequence of its first bit. Throws CorruptFile. */
export function readSequenceSet(fields: BinaryFields): SequenceSet {
  const bitmapSize = fields.version(MAGIC, 2) === 1 ? 512 : 256;
  const set = new SequenceSet();
  for (let nodes = viewOf(fields.bytes(8)).getUint32(0, true); nodes > 0; nodes--) {
    const head = viewOf(fields.bytes(8));
    const base = fromHalves(head.getUint32(0, true), head.getUint32(4, true));
    if (!Number.isSafeInteger(base + 8 * bitmapSize)) throw new CorruptFile("a sequence is above 2^53");
    const bitmap = fields.bytes(bitmapSize);
    for (let bit = 0; bit < 8 * bitmapSize; bit++) {
      if ((bitmap[bit >> 3]! & (1 << (bit & 7))) !== 0) set.add(base + bit);
    }
    // The node's height in nats-server's tree.
    fields.bytes(2);
  }
  return set;
}
