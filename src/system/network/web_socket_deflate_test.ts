import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { constants, deflateRawSync, inflateRawSync } from "node:zlib";
import fc from "fast-check";
import { useStatelessDeflate } from "./web_socket_deflate.ts";
import type { DeflateExtension } from "./web_socket_library.ts";

const FLUSHED = { finishFlush: constants.Z_SYNC_FLUSH };
const flushed = (bytes: Uint8Array) => deflateRawSync(bytes, FLUSHED).subarray(0, -4);

function connection(maxPayload = 1_000_000, params = {}) {
  const extension = { params, _maxPayload: maxPayload } as DeflateExtension;
  useStatelessDeflate(extension, "server");
  return {
    inflate: (data: Uint8Array, isLast = true) =>
      new Promise<Uint8Array | Error>((resolve) =>
        extension.decompress(data, isLast, (error, bytes) => resolve(error ?? bytes!))
      ),
    deflate: (data: Uint8Array) =>
      new Promise<Uint8Array>((resolve) => extension.compress(data, true, (_, bytes) => resolve(bytes))),
  };
}

const messages = fc.tuple(fc.uint8Array({ maxLength: 700, size: "max" }), fc.constantFrom(1, 2, 300))
  .map(([bytes, count]) => Buffer.concat(Array(count).fill(bytes)));

Deno.test("a message inflates whole, whatever another connection sends between its fragments", async () => {
  const [own, other] = [connection(), connection()];
  await fc.assert(
    fc.asyncProperty(messages, fc.nat(), fc.uint8Array(), async (message, at, noise) => {
      const compressed = flushed(message);
      const cut = at % (compressed.length + 1);
      await own.inflate(compressed.subarray(0, cut), false);
      await other.inflate(noise);
      assert.deepEqual(await own.inflate(compressed.subarray(cut)), message);
    }),
    { seed: 1, numRuns: 60 },
  );
});

Deno.test("each compressed message stands alone, and fits the window that the client has asked for", async () => {
  await fc.assert(
    fc.asyncProperty(messages, fc.constantFrom(9, 15), async (message, windowBits) => {
      const { deflate } = connection(0, { server_max_window_bits: windowBits });
      const [, compressed] = [await deflate(message), await deflate(message)];
      const input = Buffer.concat([compressed, Uint8Array.of(0, 0, 0xff, 0xff)]);
      assert.deepEqual(inflateRawSync(input, { ...FLUSHED, windowBits, chunkSize: 64 }), message);
    }),
    { seed: 1, numRuns: 30 },
  );
});

Deno.test("a damaged message and one beyond the limit are errors, and a final block ends a message", async () => {
  const { inflate } = connection(200_000);
  assert.match(
    String(await inflate(Uint8Array.of(0xff, 0xff, 0xff, 0xff))),
    /invalid compressed message: invalid block type/,
  );
  assert.match(String(await inflate(flushed(new Uint8Array(200_001)))), /Max payload size exceeded/);
  assert.deepEqual(await inflate(flushed(new Uint8Array(200_000))), Buffer.alloc(200_000));
  assert.equal(String(await inflate(Buffer.concat([deflateRawSync("last"), Uint8Array.of(0)]))), "last");
});
