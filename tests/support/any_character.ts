/** Any Unicode character, including control characters. The arbitrary of fast-check takes a second to build. */
import fc from "fast-check";

export const anyCharacter: fc.Arbitrary<string> = fc.oneof(
  fc.nat(0x7f),
  fc.nat(0xd7ff),
  fc.integer({ min: 0xe000, max: 0x10ffff }),
).map((code) => String.fromCodePoint(code));
