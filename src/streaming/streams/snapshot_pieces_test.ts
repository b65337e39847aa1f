import assert from "node:assert/strict";
import { concatenated, concatenation, FieldWriter, linesOf } from "./snapshot_pieces.ts";

Deno.test("pieces are joined about a mebibyte per step, and small ones count for more", () => {
  const steps = (count: number, size: number) => [...concatenation(Array(count).fill(new Uint8Array(size)))].length;
  assert.deepEqual([steps(1, 2 ** 20 - 1025), steps(1, 2 ** 20 - 1024), steps(3, 2 ** 20)], [0, 1, 3]);
  assert.deepEqual([steps(1023, 0), steps(2048, 0)], [0, 2]);
});

Deno.test("a large field is written in bounded pieces, which joining frees", () => {
  const writer = new FieldWriter();
  assert.deepEqual(writer.field(1), []);
  const line = new Uint8Array(998).fill(0x0d);
  for (let i = 0; i < 1000; i++) writer.line(line, 0, line.length);
  const pieces = writer.field(1);
  assert.equal(Math.max(...pieces.map(({ length }) => length)), 262_000);
  const lines = [...linesOf(concatenated(pieces).subarray(4))];
  assert.deepEqual([lines.length, new Set(lines.map(({ start, end }) => end - start))], [1000, new Set([998])]);
  assert.ok(pieces.every(({ length }) => length < 262_000));
});
