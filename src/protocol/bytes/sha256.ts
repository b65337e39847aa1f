/** SHA-256 (FIPS 180-4) of names. The configuration readers are pure, so they cannot call the runtime's. */
const PRIMES = Array.from({ length: 310 }, (_, i) => i + 2)
  .filter((number, _, all) => all.every((divisor) => divisor >= number || number % divisor !== 0));
const firstFractionBits = (root: number) => (root % 1) * 2 ** 32 | 0;
const INITIAL = PRIMES.slice(0, 8).map((prime) => firstFractionBits(Math.sqrt(prime)));
const ROUND_CONSTANTS = PRIMES.map((prime) => firstFractionBits(Math.cbrt(prime)));
const BLOCK_BYTES = 64;

export function sha256(bytes: Uint8Array): Uint8Array {
  const padded = new Uint8Array(Math.ceil((bytes.length + 9) / BLOCK_BYTES) * BLOCK_BYTES);
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  const view = new DataView(padded.buffer);
  view.setBigUint64(padded.length - 8, BigInt(bytes.length) * 8n);
  let state = INITIAL;
  for (let at = 0; at < padded.length; at += BLOCK_BYTES) {
    state = compress(state, Array.from({ length: 16 }, (_, i) => view.getInt32(at + 4 * i)));
  }
  state.forEach((word, i) => view.setInt32(4 * i, word));
  return padded.slice(0, 32);
}

/** Extends `words`, the block, to the message schedule. */
function compress(state: readonly number[], words: number[]): number[] {
  let working = state;
  ROUND_CONSTANTS.forEach((constant, round) => {
    const back = (count: number) => words[round - count] ?? 0;
    const [x, y] = [back(15), back(2)];
    const word = words[round] ??= back(16) + (rotated(x, 7, 18) ^ x >>> 3) + back(7) + (rotated(y, 17, 19) ^ y >>> 10) |
      0;
    const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = working;
    const first = h + rotated(e, 6, 11, 25) + (e & f ^ ~e & g) + constant + word;
    const second = rotated(a, 2, 13, 22) + (a & b ^ a & c ^ b & c);
    working = [first + second | 0, a, b, c, d + first | 0, e, f, g];
  });
  return state.map((word, i) => word + (working[i] ?? 0) | 0);
}

/** Returns the exclusive or of the word's rotations to the right. */
function rotated(word: number, ...counts: number[]): number {
  return counts.reduce((all, count) => all ^ (word >>> count | word << 32 - count), 0);
}
