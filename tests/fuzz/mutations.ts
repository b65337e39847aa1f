/** Damages valid traffic. */
import { Buffer } from "node:buffer";
import type { SeededRandom } from "../support/seeded_random.ts";

const NUMBERS = ["0", "-1", "1", "65536", "1048577", "2147483648", "4294967295", "9007199254740993", "1e9", ""];
const BYTES = [0, 1, 10, 13, 32, 0x7e, 0x7f, 0x80, 0xc0, 0xfe, 0xff];

type Mutation = (bytes: Buffer, at: number, random: SeededRandom) => Buffer;

const spliced = (bytes: Buffer, at: number, removed: number, inserted: Uint8Array) =>
  Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + removed)]);

const MUTATIONS: readonly Mutation[] = [
  function flipBit(bytes, at, random) {
    return spliced(bytes, at, 1, Uint8Array.of((bytes[at] ?? 0) ^ 1 << random.below(8)));
  },
  function cut(bytes, at) {
    return bytes.subarray(0, at);
  },
  function remove(bytes, at, random) {
    return spliced(bytes, at, 1 + random.below(16), new Uint8Array(0));
  },
  function repeat(bytes, at, random) {
    const part = bytes.subarray(at, at + 1 + random.below(64));
    return spliced(bytes, at, 0, Buffer.concat(Array(random.pick([1, 2, 100, 3_000])).fill(part)));
  },
  function noise(bytes, at, random) {
    const inserted = new Uint8Array(1 + random.below(32));
    random.fill(inserted);
    return spliced(bytes, at, random.pick([0, inserted.length]), inserted);
  },
  /** Binary protocols have their lengths in the first bytes. */
  function wrongBinaryLength(bytes, at, random) {
    const count = 1 + random.below(4);
    return spliced(bytes, random.chance(0.6) ? at % 12 : at, count, Buffer.alloc(count, random.pick(BYTES)));
  },
  function wrongNumber(bytes, _at, random) {
    const numbers = [...bytes.toString("latin1", 0, 4_096).matchAll(/\d+/g)];
    if (numbers.length === 0) return bytes;
    const { index, 0: digits } = random.pick(numbers);
    const wrong = random.chance(0.5) ? random.pick(NUMBERS) : String(Number(digits) + random.pick([-2, -1, 1, 2]));
    return spliced(bytes, index, digits.length, Buffer.from(wrong));
  },
];

export function mutated(bytes: Uint8Array, random: SeededRandom): Buffer {
  let result: Buffer = Buffer.from(bytes);
  for (let left = random.pick([1, 1, 1, 2, 4]); left > 0 && result.length < 2 ** 20; left--) {
    result = random.pick(MUTATIONS)(result, random.below(Math.max(1, result.length)), random);
  }
  return result;
}
