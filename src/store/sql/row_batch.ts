/** A batch of message rows to insert, stored by column, with their data concatenated. */
import type { Nanos, Offset, Sequence } from "../../protocol/units.ts";

const FIRST_SIZE = 64 * 1024;

export class RowBatch {
  readonly channels: number[] = [];
  readonly sequences: Sequence[] = [];
  readonly times: Nanos[] = [];
  readonly sizes: number[] = [];
  /** Where each message begins in {@link data}. */
  readonly offsets: Offset[] = [];
  #data = new Uint8Array(FIRST_SIZE);
  #end: Offset = 0;

  get count(): number {
    return this.sequences.length;
  }

  /** All data, in the order of the rows. */
  get data(): Uint8Array {
    return this.#data.subarray(0, this.#end);
  }

  /** Adds a row with a copy of `buffer[start, end)`. */
  add(channel: number, sequence: Sequence, time: Nanos, buffer: Uint8Array, start: Offset, end: Offset): void {
    const size = end - start;
    if (this.#end + size > this.#data.length) this.#grow(this.#end + size);
    this.#data.set(buffer.subarray(start, end), this.#end);
    this.channels.push(channel);
    this.sequences.push(sequence);
    this.times.push(time);
    this.sizes.push(size);
    this.offsets.push(this.#end);
    this.#end += size;
  }

  /** The data of row `i`. */
  dataOf(i: number): Uint8Array {
    return this.#data.subarray(this.offsets[i]!, this.offsets[i]! + this.sizes[i]!);
  }

  #grow(needed: number): void {
    const larger = new Uint8Array(Math.max(needed, 2 * this.#data.length));
    larger.set(this.data);
    this.#data = larger;
  }

  addAll(other: RowBatch): void {
    for (let i = 0; i < other.count; i++) {
      const start = other.offsets[i]!;
      const [channel, sequence, time] = [other.channels[i]!, other.sequences[i]!, other.times[i]!];
      this.add(channel, sequence, time, other.#data, start, start + other.sizes[i]!);
    }
  }
}
