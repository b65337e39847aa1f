import assert from "node:assert/strict";
import { ByteReader, ByteWriter } from "./bytes.ts";

Deno.test("each kind of field is written whole where the buffer has to grow", () => {
  const text = "é".repeat(100);
  const fields: [(into: ByteWriter) => void, (from: ByteReader) => unknown, unknown][] = [
    [(into) => into.byte(7), (from) => from.byte(), 7],
    [(into) => into.u32(0xfedcba98), (from) => from.u32(), 0xfedcba98],
    [(into) => into.number(2 ** 53 - 1), (from) => from.number(), 2 ** 53 - 1],
    [(into) => into.text(text), (from) => from.text(), text],
    [(into) => into.hex("09af"), (from) => from.hex(2), "09af"],
    [(into) => into.block(Uint8Array.of(1, 2)), (from) => [...from.block()], [1, 2]],
  ];
  for (const [write, read, expected] of fields) {
    const writer = new ByteWriter();
    writer.bytes(new Uint8Array(4096).fill(3));
    write(writer);
    const reader = new ByteReader(writer.view());
    assert.deepEqual([reader.byte(), reader.skip(4095), read(reader), reader.done], [3, 1, expected, true]);
    assert.throws(() => reader.byte(), /bytes end early/);
    assert.equal(writer.length, 0);
  }
});

Deno.test("a writer keeps a buffer of up to 2 MiB, and releases a larger one", () => {
  for (const [size, kept] of [[4096, 4096], [2 ** 21, 2 ** 21], [2 ** 21 + 1, 4096]] as const) {
    const writer = new ByteWriter();
    writer.bytes(new Uint8Array(size));
    writer.clear();
    assert.equal(writer.view().buffer.byteLength, kept);
  }
});
