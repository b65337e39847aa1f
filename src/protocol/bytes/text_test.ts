import assert from "node:assert/strict";
import { latin1 } from "./bytes.ts";
import { borrowedBytesOf, decodeText, encodeText } from "./text.ts";

const TEXTS = [
  "",
  "a",
  "node-1",
  "BxRMpzbjjTzB0HF6WcCQtP",
  "ü",
  "a\u0080b",
  "€".repeat(20),
  "😀x",
  "x".repeat(64),
  "y".repeat(65),
];

Deno.test("texts are written and read as the runtime's encoder does", () => {
  for (const text of TEXTS) {
    const into = new Uint8Array(text.length * 3 + 10).fill(0xee);
    const end = encodeText(text, into, 5);
    assert.deepEqual(into.subarray(5, end), new TextEncoder().encode(text), JSON.stringify(text));
    for (let round = 0; round < 3; round++) assert.equal(decodeText(into, 5, end), text);
  }
});

Deno.test("texts that share a cache slot are not confused", () => {
  const bytes = new Uint8Array(16);
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 5_000; i++) {
      const text = `name ${i}`;
      assert.equal(decodeText(bytes, 0, encodeText(text, bytes, 0)), text);
    }
  }
});

Deno.test("invalid UTF-8 becomes U+FFFD and does not match a cached text with the same code units", () => {
  const latin = Uint8Array.of(0xe9, 0x41);
  for (let round = 0; round < 2; round++) assert.equal(decodeText(latin, 0, 2), "\ufffdA");
  const proper = new TextEncoder().encode("\ufffdA");
  assert.equal(decodeText(proper, 0, proper.length), "\ufffdA");
});

Deno.test("texts of every length are decoded alike, whether short or long", () => {
  for (const filler of ["a", "ü"]) {
    for (let length = 0; length < 80; length++) {
      const text = `${filler.repeat(length)}${length}`, bytes = new TextEncoder().encode(`<${text}>`);
      assert.equal(decodeText(bytes, 1, bytes.length - 1), text);
      assert.equal(latin1(bytes, 1, bytes.length - 1), String.fromCharCode(...bytes.subarray(1, -1)));
      assert.equal(latin1(bytes, 0, bytes.length + 3), String.fromCharCode(...bytes));
    }
  }
});

Deno.test("borrowed bytes are whole, however long the text", () => {
  for (const text of [...TEXTS, "€".repeat(256), "€".repeat(257), "x".repeat(1_000)]) {
    assert.deepEqual(borrowedBytesOf(text), new TextEncoder().encode(text));
  }
});
