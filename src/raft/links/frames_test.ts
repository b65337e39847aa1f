/** Frames survive any split of the stream, and invalid ones are refused before memory is allocated. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { payloadChecksum } from "../wire/mod.ts";
import { FrameBuffer, FrameReader, framesIn } from "./frames.ts";

Deno.test("frames come out as they went in, however the stream is cut", () => {
  const frames = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 20 });
  fc.assert(
    fc.property(frames, fc.integer({ min: 1, max: 400 }), (sent, step) => {
      const buffer = new FrameBuffer();
      for (const frame of sent) buffer.add([frame.subarray(0, 7), frame.subarray(7)]);
      const stream = buffer.view();
      const reader = new FrameReader();
      const received: Uint8Array[] = [];
      for (let at = 0; at < stream.length; at += step) {
        const part = stream.subarray(at, at + step);
        reader.freeSpace().set(part);
        reader.filled(part.length);
        for (let frame = reader.next(); frame !== undefined; frame = reader.next()) received.push(frame.slice());
      }
      assert.deepEqual(received, sent);
    }),
    { seed: 1 },
  );
});

Deno.test("kept frames stay intact while large and small ones follow", () => {
  const sizes = fc.array(fc.constantFrom(0, 9, 40_000, 65_532, 65_533, 200_000), { maxLength: 6 });
  const run = (sizes: number[], step: number) => {
    const sent = sizes.map((size, i) => new Uint8Array(size).fill(i + 1));
    const buffer = new FrameBuffer();
    for (const frame of sent) buffer.add([frame]);
    const reader = new FrameReader();
    const received: Uint8Array[] = [];
    for (let rest = buffer.view(); rest.length > 0;) {
      const room = reader.freeSpace();
      const part = rest.subarray(0, Math.min(step, room.length));
      room.set(part);
      reader.filled(part.length);
      rest = rest.subarray(part.length);
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) received.push(reader.keep(frame));
    }
    assert.deepEqual(received.map(payloadChecksum), sent.map(payloadChecksum));
  };
  fc.assert(fc.property(sizes, fc.integer({ min: 1000, max: 300_000 }), run), { seed: 1 });
});

Deno.test("a frame larger than the buffer is taken, one larger than any message is not", () => {
  const buffer = new FrameBuffer();
  buffer.add([new Uint8Array(3_000_000).fill(7)]);
  const reader = new FrameReader();
  const stream = buffer.view();
  for (let at = 0; at < stream.length;) {
    const room = reader.freeSpace();
    const part = stream.subarray(at, at + room.length);
    room.set(part);
    reader.filled(part.length);
    at += part.length;
  }
  assert.equal(reader.next()!.length, 3_000_000);
  const huge = new FrameReader();
  huge.freeSpace().set([0xff, 0xff, 0xff, 0xff]);
  huge.filled(4);
  assert.throws(() => huge.freeSpace(), /frame of/);
});

Deno.test("a large send buffer is released after a write that used little of it, and a huge one always", () => {
  const capacityAfter = (...writes: number[]) => {
    const buffer = new FrameBuffer();
    for (const size of writes) {
      buffer.add([new Uint8Array(size - 4)]);
      buffer.clear();
    }
    return buffer.view().buffer.byteLength;
  };
  const [small, kept, reused] = [2 ** 16, 2 ** 20, 2 ** 22];
  assert.deepEqual([capacityAfter(small), capacityAfter(small + 1)], [small, 2 * small]);
  assert.deepEqual([capacityAfter(kept, 4), capacityAfter(kept + 1, small)], [kept, small]);
  assert.deepEqual([capacityAfter(reused, small + 1), capacityAfter(reused + 1)], [reused, small]);
});

Deno.test("a record holds whole frames only", () => {
  const frames = (...bytes: number[]) => Array.from(framesIn(Uint8Array.from(bytes)), (frame) => [...frame]);
  assert.deepEqual(frames(1, 0, 0, 0, 7, 0, 0, 0, 0), [[7], []]);
  for (const cut of [[2, 0, 0, 0, 7], [0, 0, 0]]) assert.throws(() => frames(...cut), /frame cut off/);
});
