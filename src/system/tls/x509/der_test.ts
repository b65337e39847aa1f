import assert from "node:assert/strict";
import { element, identifier } from "../../../../tests/support/made_certificates.ts";
import { booleanOf, childrenOf, countOf, identifierOf, onlyElement, shortElement, Tag } from "./der.ts";

const of = (tag: number, ...content: number[]) => onlyElement(element(tag, content));
const zeros = (length: number) => new Array<number>(length).fill(0);

Deno.test("a length is read only in its shortest form, and within its parent", () => {
  for (const length of [0, 127, 128, 255, 256]) assert.equal(of(Tag.octets, ...zeros(length)).content.length, length);
  const malformed = [
    [[], /empty/],
    [[4, 0, 4, 0], /trailing data/],
    [[4, 2, 0], /cut off/],
    [[0x1f, 0], /cut off/],
    [[4, 0x80, ...zeros(128)], /shortest form/],
    [[4, 0x81, 127, ...zeros(127)], /shortest form/],
    [[4, 0x82, 0, 128, ...zeros(128)], /shortest form/],
  ] as const;
  for (const [bytes, cause] of malformed) assert.throws(() => onlyElement(Uint8Array.from(bytes)), cause);
  assert.throws(() => childrenOf(of(Tag.set)), /wrong type/);
});

Deno.test("a short element is written as it is read", () => {
  for (const length of [0, 127, 128, 255]) assert.deepEqual(shortElement(4, zeros(length)), element(4, zeros(length)));
});

Deno.test("an identifier has one encoding, and at most 128 bytes", () => {
  for (const dotted of ["0.9.2342", "1.39.127.128", "2.0.16384", "2.999.0", `1.2${".1".repeat(127)}`]) {
    assert.equal(identifierOf(onlyElement(identifier(dotted))), dotted);
  }
  for (const content of [[], [1, 0x81, 0x80], [1, 0x80, 1], zeros(129)]) {
    assert.throws(() => identifierOf(of(Tag.identifier, ...content)), /identifier is invalid/);
  }
});

Deno.test("a count and a flag have one encoding", () => {
  assert.deepEqual([[0], [127], [0, 128], [1, 0]].map((each) => countOf(of(Tag.integer, ...each))), [0, 127, 128, 256]);
  for (const each of [[], [128], [0, 127]]) assert.throws(() => countOf(of(Tag.integer, ...each)), /number is invalid/);
  assert.deepEqual([0, 0xff].map((byte) => booleanOf(of(Tag.boolean, byte))), [false, true]);
  for (const each of [[], [1], [0, 0]]) assert.throws(() => booleanOf(of(Tag.boolean, ...each)), /flag is invalid/);
});
