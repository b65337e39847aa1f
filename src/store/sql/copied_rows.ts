/** Messages in the binary form in which PostgreSQL takes rows in bulk (`COPY … WITH (FORMAT binary)`). */
import type { RowBatch } from "./row_batch.ts";

/** The signature, no flags, no extension. */
const HEADER = [80, 71, 67, 79, 80, 89, 10, 255, 13, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0];
const TRAILER_SIZE = 2;
const COLUMNS = 5;
/** The bytes of a row besides its data: the column count, each column's length, and the numeric values. */
const ROW_SIZE = 2 + COLUMNS * 4 + 4 + 8 + 8 + 4;

export function copiedRows({ count, channels, sequences, times, sizes, offsets, data }: RowBatch): Uint8Array {
  const bytes = new Uint8Array(HEADER.length + count * ROW_SIZE + data.length + TRAILER_SIZE);
  const view = new DataView(bytes.buffer);
  bytes.set(HEADER);
  let at = HEADER.length;
  const putInteger = (value: number) => {
    view.setInt32(at, 4);
    view.setInt32(at + 4, value);
    at += 8;
  };
  const putLong = (value: bigint) => {
    view.setInt32(at, 8);
    view.setBigInt64(at + 4, value);
    at += 12;
  };
  for (let i = 0; i < count; i++) {
    const size = sizes[i]!;
    view.setInt16(at, COLUMNS);
    at += 2;
    putInteger(channels[i]!);
    putLong(BigInt(sequences[i]!));
    putLong(times[i]!);
    putInteger(size);
    view.setInt32(at, size);
    bytes.set(data.subarray(offsets[i]!, offsets[i]! + size), at + 4);
    at += 4 + size;
  }
  view.setInt16(at, -1);
  return bytes;
}
