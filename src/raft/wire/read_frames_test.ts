import assert from "node:assert/strict";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { decodeReadFrame, encodeReadFrame, READ_FRAME_BYTES, ReadKind } from "./read_frames.ts";

Deno.test("a read frame keeps its kind and the largest numbers", () => {
  for (const kind of Object.values(ReadKind)) {
    const frame = { kind, number: Number.MAX_SAFE_INTEGER, value: 2 ** 32 + kind };
    assert.deepEqual(decodeReadFrame(encodeReadFrame(frame).slice()), frame);
  }
});

Deno.test("a read frame with any bit flipped, an unknown kind or a fraction is malformed", () => {
  const frame = { kind: ReadKind.indexReply, number: 1, value: 2 };
  for (let bit = 0; bit < 8 * READ_FRAME_BYTES; bit++) {
    const bytes = encodeReadFrame(frame).slice();
    bytes[bit >> 3]! ^= 1 << (bit & 7);
    assert.throws(() => decodeReadFrame(bytes), Malformed);
  }
  for (const wrong of [{ kind: 4 as ReadKind }, { number: NaN }, { value: 0.5 }]) {
    assert.throws(() => decodeReadFrame(encodeReadFrame({ ...frame, ...wrong }).slice()), Malformed);
  }
});
