import assert from "node:assert/strict";
import { cutIntoChunks, Reassembly } from "./chunks.ts";

const MESSAGE = Uint8Array.from({ length: 2500 }, (_, i) => i % 251);

function chunksOf(from: string, number = 1): Uint8Array[] {
  return cutIntoChunks(MESSAGE, from, "a".repeat(16), number, 1536);
}

Deno.test("a message with a missing chunk is counted as lost once, and holds no memory", () => {
  const reassembly = new Reassembly();
  const [first, second, third] = chunksOf("a");
  const held = (chunk: Uint8Array) => (reassembly.take(chunk), [reassembly.senders, reassembly.bytes, reassembly.lost]);
  assert.deepEqual([first!, third!, second!].map(held), [[1, 1024, 0], [0, 0, 1], [0, 0, 1]]);
  assert.deepEqual(chunksOf("a", 2).map(held), [[1, 1024, 1], [1, 2048, 1], [0, 0, 1]]);
});

Deno.test("the incomplete messages of 64 senders are kept, and the oldest makes room for another", () => {
  for (const [senders, expected] of [[64, MESSAGE], [65, undefined]] as const) {
    const reassembly = new Reassembly();
    for (let i = 0; i < senders; i++) reassembly.take(chunksOf(`${i}`)[0]!);
    assert.deepEqual(chunksOf("0").slice(1).map((chunk) => reassembly.take(chunk)), [undefined, expected]);
  }
});
