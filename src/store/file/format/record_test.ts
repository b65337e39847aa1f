import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { MemoryFiles } from "../../../../tests/support/virtual/memory_files.ts";
import { Checksum } from "./checksum.ts";
import { entryEnd, entrySequence, isZeroEntry, placeEntry } from "./message_index.ts";
import { encodeRecord, MAX_TYPED_PAYLOAD, RecordScanner, versionBytes, versionProblem } from "./record.ts";
import { nextRecord, payloadUntil } from "./record_search.ts";

const checksum = new Checksum();
const record = (type: number, size: number, byte = 8) => encodeRecord(type, new Uint8Array(size).fill(byte), checksum);

function fileOf(...parts: Uint8Array[]) {
  const file = new MemoryFiles().open("/file", { mode: "empty" });
  file.writeAt(Buffer.concat([versionBytes(), ...parts]), 0);
  return file;
}

Deno.test("an index entry holds sequences and offsets beyond 32 bits", () => {
  const words = new Uint32Array(24);
  placeEntry(words, 8, 2 ** 40 + 1, 2 ** 33 + 2, 3);
  assert.deepEqual([entrySequence(words, 8), entryEnd(words, 8)], [2 ** 40 + 1, 2 ** 33 + 13]);
  assert.deepEqual([0, 8, 16].map((at) => isZeroEntry(words, at)), [true, false, true]);
});

Deno.test("records of any size are read across the scanner's buffer", () => {
  const sizes = [65_520, 1, 0, 70_000, 65_528, 3];
  const scanner = new RecordScanner(fileOf(...sizes.map((size, i) => record(i + 1, size, i))), true, checksum);
  for (const [i, size] of sizes.entries()) {
    assert.deepEqual([scanner.next(), scanner.type, scanner.size, scanner.present], ["record", i + 1, size, size]);
  }
  assert.deepEqual([scanner.next(), scanner.size, scanner.headerPresent], ["end", 0, 0]);
});

Deno.test("the end of a file is told by how much of a record is there", () => {
  const whole = record(1, 5);
  const foundAt = (length: number) => {
    const scanner = new RecordScanner(fileOf(whole, whole.subarray(0, length)), true, checksum);
    scanner.next();
    return [scanner.next(), scanner.headerPresent, [
      ...scanner.bytes.subarray(scanner.start).slice(0, scanner.present),
    ]];
  };
  assert.deepEqual([7, 8, 10].map(foundAt), [["torn", 7, []], ["end", 8, []], ["torn", 8, [8, 8]]]);
  assert.equal(new RecordScanner(fileOf(record(1, 0)), true, checksum).next(), "record");
  assert.deepEqual([0, 3].map((length) => versionProblem(versionBytes(), length)), [
    "unable to verify file version: EOF",
    "unable to verify file version: unexpected EOF",
  ]);
  assert.throws(() => record(1, MAX_TYPED_PAYLOAD + 1), RangeError);
});

Deno.test("the search finds the next plausible record before its limit", () => {
  const typed = fileOf(record(6, 2), record(0, 2), record(1, 0), record(5, 2));
  assert.deepEqual([33, 32].map((until) => nextRecord(typed, 4, true, checksum, until)), [32, undefined]);
  assert.equal(nextRecord(fileOf(record(0, 2, 9), record(0, 1)), 4, false, checksum), 14);
  assert.deepEqual(
    [14, 13, 12].map((end) => {
      const scanner = new RecordScanner(typed, true, checksum);
      scanner.next();
      return payloadUntil(typed, scanner, end, checksum)?.length;
    }),
    [2, undefined, undefined],
  );
});
