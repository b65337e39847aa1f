import { bytesOf } from "../../../tests/support/nats/raw_nats_client.ts";
import assert from "node:assert/strict";
import fc from "fast-check";
import { rounds } from "../../../tests/support/series.ts";
import { joined } from "./bytes.ts";
import { textOf } from "../../nats/wire/frames.ts";
import { decodeBlock } from "./s2_block.ts";
import { chunkSize, CorruptStream, decodeChunk, encodeChunks } from "./s2_stream.ts";

function decodeAll(stream: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < stream.length;) parts.push(decodeChunk(stream.subarray(at, at += chunkSize(stream, at))));
  return joined(parts);
}

/** Random runs, each repeated, so that matches of all lengths and distances occur. */
const repetitive = fc.array(fc.tuple(fc.uint8Array({ maxLength: 400, size: "max" }), fc.nat(60)), { maxLength: 30 })
  .map((runs) => joined([...runs, ...runs].flatMap(([run, times]) => Array<Uint8Array>(times + 1).fill(run))));

Deno.test("S2: what is encoded decodes to the same bytes, compressed or not", () => {
  fc.assert(
    fc.property(repetitive, fc.boolean(), (bytes, compress) => {
      const decoded = decodeAll(encodeChunks(bytes, compress));
      assert.ok(textOf(decoded, 0, decoded.length) === textOf(bytes, 0, bytes.length));
    }),
    { numRuns: rounds(40, 5_000), seed: 1 },
  );
});

Deno.test("S2: repeated offsets of every length form are decoded", () => {
  // The literal "ab", a copy of 4 bytes at offset 2, and then the repeat.
  const forms = [[[0x01, 0], 4], [[0x15, 0, 2], 10], [[0x19, 0, 2, 0], 262], [[0x1d, 0, 2, 0, 0], 65_542]] as const;
  for (const [repeat, length] of forms) {
    const total = 6 + length;
    const size = [total | 128, (total >> 7) | 128, total >> 14];
    const decoded = decodeBlock(Uint8Array.of(...size, 0x04, 97, 98, 0x01, 2, ...repeat), total)!;
    assert.equal(textOf(decoded, 0, decoded.length), "ab".repeat(total / 2));
  }
});

Deno.test("S2: a changed byte is reported as corruption, never as other data or another error", () => {
  const bytes = bytesOf('LMSG orders 24\r\n{"item":"book","n":1234}\r\n'.repeat(20));
  const stream = encodeChunks(bytes, true);
  assert.ok(stream.length < bytes.length / 5);
  for (let at = 4; at < stream.length; at++) {
    for (const mask of [1, 2, 3, 0x10, 0x80, 0xff]) {
      let decoded = bytes;
      try {
        decoded = decodeChunk(stream.with(at, stream[at]! ^ mask)).slice();
      } catch (error) {
        assert.ok(error instanceof CorruptStream);
      }
      assert.deepEqual(decoded, bytes);
    }
  }
  assert.throws(() => chunkSize(Uint8Array.of(0, 255, 255, 255), 0), CorruptStream);
  assert.equal(decodeBlock(Uint8Array.of(255, 255, 255, 255, 15), 1 << 22), undefined);
});
