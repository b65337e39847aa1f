import assert from "node:assert/strict";
import fc from "fast-check";
import { base64Of, copyBytes, hexOf, sameBytes } from "./bytes.ts";

Deno.test("byte ranges are equal if their length and content are, regardless of the surrounding bytes", () => {
  for (const length of [0, 1, 7, 99, 100, 101, 1_000]) {
    const a = Uint8Array.from({ length: length + 5 }, (_, i) => i * 7);
    const b = Uint8Array.from({ length: length + 9 }, (_, i) => i - 2 < 0 || i - 2 >= length ? 255 : (i + 1) * 7);
    const same = () => sameBytes(a, 3, 3 + length, b, 2, 2 + length);
    assert.ok(same(), `${length}`);
    for (const at of length === 0 ? [] : [0, length >> 1, length - 1]) {
      b[2 + at]! ^= 0x80;
      assert.ok(!same(), `byte ${at} of ${length}`);
      b[2 + at]! ^= 0x80;
    }
    assert.ok(!sameBytes(a, 3, 3 + length, b, 2, 3 + length));
  }
});

Deno.test("copyBytes() moves exactly the bytes asked for, short runs and long", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), fc.nat(60), fc.nat(60), (source, a, b) => {
      const [from, to] = [Math.min(a, b, source.length), Math.min(Math.max(a, b), source.length)];
      const target = new Uint8Array(70).fill(1);
      assert.equal(copyBytes(source, from, to, target, 3), 3 + to - from);
      assert.deepEqual(target.slice(3, 3 + to - from), source.slice(from, to));
      assert.ok(target.subarray(3 + to - from).every((byte) => byte === 1));
    }),
    { seed: 1 },
  );
});

Deno.test("base64 and hex encode only the bytes of a view", () => {
  const view = new Uint8Array([9, 0xff, 0x00, 0x0a, 9]).subarray(1, 4);
  assert.deepEqual([base64Of(view), hexOf(view)], ["/wAK", "ff000a"]);
});
