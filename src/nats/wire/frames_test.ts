import assert from "node:assert/strict";
import {
  errorFrame,
  hashOf,
  infoFrame,
  latin1Bytes,
  messagePrefix,
  quoted,
  textOf,
  utf8,
  writeNumber,
} from "./frames.ts";
import fc from "fast-check";

const text = (bytes: Uint8Array) => textOf(bytes, 0, bytes.length);
/** Returns a string with one character per byte, the form of subjects. */
const oneByteEach = (unicode: string) => text(new TextEncoder().encode(unicode));

Deno.test("quoted() escapes as Go's %q does, and leaves readable characters alone", () => {
  const cases: [string, string][] = [
    ["foo", '"foo"'],
    ['a"b\\c', '"a\\"b\\\\c"'],
    ["a\0b\x1f\x7f", '"a\\x00b\\x1f\\x7f"'],
    ["\x07\b\f\n\r\t\v", '"\\a\\b\\f\\n\\r\\t\\v"'],
    ["é.ü", '"é.ü"'],
    ["\u200b", '"\\u200b"'],
  ];
  for (const [plain, expected] of cases) assert.equal(quoted(oneByteEach(plain)), oneByteEach(expected), plain);
});

Deno.test("commands have the bytes that clients expect", () => {
  assert.equal(text(errorFrame("Stale Connection")), "-ERR 'Stale Connection'\r\n");
  assert.equal(text(infoFrame({ a: 1 })), 'INFO {"a":1} \r\n');
  assert.equal(text(messagePrefix(utf8("foo.bar"), utf8("7"))), "HMSG foo.bar 7 ");
});

Deno.test("numbers are written in decimal at any offset", () => {
  fc.assert(
    fc.property(fc.nat(2 ** 31 - 1), fc.nat(5), (value, at) => {
      const bytes = new Uint8Array(20);
      const end = writeNumber(value, bytes, at);
      assert.equal(textOf(bytes, at, end), String(value));
      assert.ok(bytes.subarray(end).every((byte) => byte === 0));
    }),
    { seed: 1 },
  );
});

Deno.test("the hash of bytes is FNV-1a", () => {
  assert.equal(hashOf(latin1Bytes(utf8("foobar")), 0, 6), 0xbf9cf968);
});
