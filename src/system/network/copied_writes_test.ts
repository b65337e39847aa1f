import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { CopiedWrites, keepsMuch } from "./copied_writes.ts";

const payloadOf = (seed: number) => new Uint8Array(100_001).map((_, i) => (i + seed) % 251);

Deno.test("a large write keeps much memory, and so does a small part of a large buffer", () => {
  const [large, moderate] = [new Uint8Array(1_000_000), new Uint8Array(140_000)];
  const writes = [
    large,
    large.subarray(0, 16_384),
    moderate.subarray(0, 16_384),
    moderate,
    new Uint8Array(65_536).subarray(0, 1),
  ];
  assert.deepEqual(writes.map(keepsMuch), [true, true, true, false, false]);
});

Deno.test("writes that run at once each arrive whole, from small buffers", async () => {
  for (let round = 0; round < 2; round++) {
    await Promise.all([1, 2, 3].map(async (seed) => {
      const got: Buffer[] = [];
      await new CopiedWrites(async (bytes) => {
        assert.ok(bytes.buffer.byteLength <= 16_384);
        await null;
        got.push(Buffer.from(bytes));
      }).write(payloadOf(seed));
      assert.ok(Buffer.concat(got).equals(payloadOf(seed)));
    }));
  }
});

Deno.test("an abort ends a write that hangs, whose part never gets the bytes of another connection", async () => {
  const parts: Uint8Array[] = [];
  const stalled = new CopiedWrites((bytes) => (parts.push(bytes), new Promise(() => {})));
  const writing = stalled.write(payloadOf(1));
  stalled.abort(() => new Error("closed"));
  await assert.rejects(writing, /closed/);
  await new CopiedWrites(() => Promise.resolve()).write(payloadOf(2));
  assert.deepEqual(parts, [payloadOf(1).slice(0, 16_384)]);
});

Deno.test("a failed part fails the write", () =>
  assert.rejects(new CopiedWrites(() => Promise.reject(new Error("reset"))).write(payloadOf(1)), /reset/));
