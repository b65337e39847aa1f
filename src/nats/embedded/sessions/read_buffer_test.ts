import assert from "node:assert/strict";
import { CLIENT_BUFFERS, ReadBuffer } from "./read_buffer.ts";

const FRAME = 300_000;

/** Reads a frame of bytes with this value up to `length`, and returns the memory that holds it. */
function receive(buffer: ReadBuffer, value: number, length: number): ArrayBufferLike {
  let memory = buffer.bytes.buffer;
  while (buffer.filled < length) {
    const { length: count } = buffer.free.subarray(0, length - buffer.filled).fill(value);
    memory = buffer.bytes.buffer;
    buffer.filled += count;
    if (buffer.filled < FRAME) buffer.consume(0, count, FRAME, true);
  }
  assert.ok(buffer.bytes.subarray(0, length).every((byte) => byte === value));
  if (length === FRAME) buffer.consume(FRAME, FRAME, 0, true);
  return memory;
}

Deno.test("the memory of a large frame serves the next one, of one connection at a time", () => {
  const [a, b] = [new ReadBuffer(CLIENT_BUFFERS), new ReadBuffer(CLIENT_BUFFERS)];
  receive(b, 1, FRAME);
  const memory = receive(a, 2, FRAME);
  assert.ok(a.bytes.length <= CLIENT_BUFFERS.kept);
  assert.ok(receive(a, 3, FRAME - 1) === memory);
  assert.ok(receive(b, 4, FRAME) !== memory);
  receive(a, 3, FRAME);
});

Deno.test("a buffer keeps its first size until a frame needs more, and does not shrink to it again", () => {
  const buffer = new ReadBuffer({ ...CLIENT_BUFFERS, first: 256 });
  const sizeAfterFrames = (length: number) => {
    for (let i = 0; i < 20; i++) {
      for (let left = length; left > 0;) {
        const count = Math.min(left, buffer.free.length);
        buffer.filled += count;
        left -= count;
        buffer.consume(left === 0 ? length : 0, count, left === 0 ? 0 : length, true);
      }
    }
    return buffer.bytes.length;
  };
  assert.deepEqual([2, 300, 2, 5_000, 2].map(sizeAfterFrames).toSpliced(3, 1), [256, 600, 600, 1_024]);
});

Deno.test("a frugal buffer grows to 16 KiB for a busy sender, and further only for a frame", () => {
  const buffer = Object.assign(new ReadBuffer(CLIENT_BUFFERS), { isFrugal: true });
  const fill = () => buffer.filled = buffer.bytes.length;
  for (let i = 0; i < 10; i++) buffer.consume(fill(), buffer.filled, 0, true);
  assert.equal(buffer.bytes.length, 16_384);
  buffer.consume(0, fill(), 20_000, true);
  assert.equal(buffer.bytes.length, 20_000);
});
