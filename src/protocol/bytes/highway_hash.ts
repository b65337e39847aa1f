/**
 * HighwayHash-64, the checksum of nats-server's files. Each 64-bit word is held as two 32-bit halves.
 * The runtime has no such hash, and pure code imports no package.
 */

const PACKET = 32;
/** Each word's lower half first. */
const INITIAL = [
  ...[0xfe4cce2f, 0xdbe6d5d5, 0x299f31d0, 0xa4093822, 0x03707344, 0x13198a2e, 0x85a308d3, 0x243f6a88],
  ...[0xcb0ef593, 0x3bd39e10, 0xb5f18a8c, 0xc0acf169, 0x34e90c6c, 0xbe5466cf, 0x38d01377, 0x452821e6],
];
/** Where the four words of each part of the state begin. */
const V0 = 0;
const V1 = 8;
const MUL0 = 16;
const MUL1 = 24;

/** Computes any number of hashes with one key. */
export class HighwayHash {
  readonly #beginning = new Int32Array(32);
  readonly #state = new Int32Array(32);
  /** The pending input, as bytes and as 32-bit words. */
  #input = new Uint8Array(4 * 1024);
  #words = new Int32Array(this.#input.buffer);
  #size = 0;

  /** `key`: 32 bytes. */
  constructor(key: Uint8Array) {
    const view = new DataView(key.buffer, key.byteOffset, PACKET);
    for (let i = 0; i < 8; i++) {
      this.#beginning[MUL0 + i] = INITIAL[i]!;
      this.#beginning[MUL1 + i] = INITIAL[8 + i]!;
      this.#beginning[V0 + i] = INITIAL[i]! ^ view.getInt32(4 * i, true);
      // With the halves of the key's words exchanged.
      this.#beginning[V1 + i] = INITIAL[8 + i]! ^ view.getInt32(4 * (i ^ 1), true);
    }
  }

  /** Appends to the input of the next hash. */
  add(bytes: Uint8Array): void {
    const end = this.#size + bytes.length;
    // The last packet is padded in place.
    if (end + PACKET > this.#input.length) {
      const larger = new Uint8Array(Math.ceil((end + PACKET) / PACKET) * 2 * PACKET);
      larger.set(this.#input.subarray(0, this.#size));
      this.#input = larger;
      this.#words = new Int32Array(larger.buffer);
    }
    this.#input.set(bytes, this.#size);
    this.#size = end;
  }

  /** Writes the hash of all that was added since the last one to `into` at `at`, eight bytes. */
  write(into: Uint8Array, at: number): void {
    const state = this.#state;
    state.set(this.#beginning);
    const rest = this.#size % PACKET;
    const whole = this.#size - rest;
    update(state, this.#words, 0, whole >>> 2);
    if (rest > 0) this.#finish(whole, rest);
    this.#size = 0;
    for (let i = 0; i < 4; i++) permute(state);
    let low = 0;
    let high = 0;
    for (const part of [V0, V1, MUL0, MUL1]) {
      const sum = (low >>> 0) + (state[part]! >>> 0);
      high = (high + state[part + 1]! + (sum > 0xffffffff ? 1 : 0)) | 0;
      low = sum | 0;
    }
    for (let i = 0; i < 4; i++) {
      into[at + i] = low >>> (8 * i);
      into[at + 4 + i] = high >>> (8 * i);
    }
  }

  /** Processes the last packet, of `size` bytes at `start`. */
  #finish(start: number, size: number): void {
    const state = this.#state;
    for (let i = 0; i < 8; i += 2) {
      const sum = (state[V0 + i]! >>> 0) + size;
      state[V0 + i] = sum | 0;
      state[V0 + i + 1] = (state[V0 + i + 1]! + size + (sum > 0xffffffff ? 1 : 0)) | 0;
    }
    for (let i = 0; i < 8; i++) state[V1 + i] = (state[V1 + i]! << size) | (state[V1 + i]! >>> (32 - size));
    const input = this.#input;
    const odd = size & 3;
    const end = start + size;
    // The bytes after the last whole word move: with 16 bytes or more as the last four bytes, otherwise as three bytes.
    const moved = size >= 16
      ? input[end - 4]! | (input[end - 3]! << 8) | (input[end - 2]! << 16) | (input[end - 1]! << 24)
      : odd === 0
      ? 0
      : input[end - odd]! | (input[end - odd + (odd >>> 1)]! << 8) | (input[end - 1]! << 16);
    for (let word = (end - odd) >>> 2; word < (start + PACKET) >>> 2; word++) this.#words[word] = 0;
    this.#words[(start >>> 2) + (size >= 16 ? 7 : 4)] = moved;
    update(state, this.#words, start >>> 2, (start + PACKET) >>> 2);
  }
}

/** Takes the packets in `words[from, to)`. The two pairs of lanes are independent of each other. */
function update(state: Int32Array, words: Int32Array, from: number, to: number): void {
  updatePair(state, 0, words, from, to);
  updatePair(state, 4, words, from, to);
}

/** A round with the state's own first words, their halves exchanged and the pairs as well. */
function permute(state: Int32Array): void {
  for (let i = 0; i < 8; i++) permuted[i] = state[V0 + (i ^ 5)]!;
  update(state, permuted, 0, 8);
}

const permuted = new Int32Array(8);

/** The lanes `a` and `b` stay in local variables, as low and high halves, which is several times faster than the array. */
function updatePair(state: Int32Array, pair: number, words: Int32Array, from: number, to: number): void {
  let v0aL = state[V0 + pair]!, v0aH = state[V0 + pair + 1]!;
  let v0bL = state[V0 + pair + 2]!, v0bH = state[V0 + pair + 3]!;
  let v1aL = state[V1 + pair]!, v1aH = state[V1 + pair + 1]!;
  let v1bL = state[V1 + pair + 2]!, v1bH = state[V1 + pair + 3]!;
  let mul0aL = state[MUL0 + pair]!, mul0aH = state[MUL0 + pair + 1]!;
  let mul0bL = state[MUL0 + pair + 2]!, mul0bH = state[MUL0 + pair + 3]!;
  let mul1aL = state[MUL1 + pair]!, mul1aH = state[MUL1 + pair + 1]!;
  let mul1bL = state[MUL1 + pair + 2]!, mul1bH = state[MUL1 + pair + 3]!;
  for (let at = from + pair; at < to; at += 8) {
    v1aH = (v1aH + words[at + 1]! + carry(v1aL, words[at]!)) | 0;
    v1aL = (v1aL + words[at]!) | 0;
    v1aH = (v1aH + mul0aH + carry(v1aL, mul0aL)) | 0;
    v1aL = (v1aL + mul0aL) | 0;
    mul0aL ^= Math.imul(v1aL, v0aH);
    mul0aH ^= upperProduct(v1aL, v0aH);
    v0aH = (v0aH + mul1aH + carry(v0aL, mul1aL)) | 0;
    v0aL = (v0aL + mul1aL) | 0;
    mul1aL ^= Math.imul(v0aL, v1aH);
    mul1aH ^= upperProduct(v0aL, v1aH);
    v1bH = (v1bH + words[at + 3]! + carry(v1bL, words[at + 2]!)) | 0;
    v1bL = (v1bL + words[at + 2]!) | 0;
    v1bH = (v1bH + mul0bH + carry(v1bL, mul0bL)) | 0;
    v1bL = (v1bL + mul0bL) | 0;
    mul0bL ^= Math.imul(v1bL, v0bH);
    mul0bH ^= upperProduct(v1bL, v0bH);
    v0bH = (v0bH + mul1bH + carry(v0bL, mul1bL)) | 0;
    v0bL = (v0bL + mul1bL) | 0;
    mul1bL ^= Math.imul(v0bL, v1bH);
    mul1bH ^= upperProduct(v0bL, v1bH);
    // Each vector adds the bytes of the other, in another order.
    let low = (v1aL >>> 24) | ((v1bH & 0xff) << 8) | (v1aL & 0xff0000) | ((v1aH & 0xff00) << 16);
    let high = ((v1bH >>> 16) & 0xff) | (v1aL & 0xff00) | ((v1bH >>> 8) & 0xff0000) | (v1aL << 24);
    v0aH = (v0aH + high + carry(v0aL, low)) | 0;
    v0aL = (v0aL + low) | 0;
    low = (v1bL >>> 24) | ((v1aH & 0xff) << 8) | (v1bL & 0xff0000) | ((v1bH & 0xff00) << 16);
    high = ((v1bL >>> 8) & 0xff) | ((v1aH >>> 8) & 0xff00) | ((v1bL & 0xff) << 16) | (v1aH & 0xff000000);
    v0bH = (v0bH + high + carry(v0bL, low)) | 0;
    v0bL = (v0bL + low) | 0;
    low = (v0aL >>> 24) | ((v0bH & 0xff) << 8) | (v0aL & 0xff0000) | ((v0aH & 0xff00) << 16);
    high = ((v0bH >>> 16) & 0xff) | (v0aL & 0xff00) | ((v0bH >>> 8) & 0xff0000) | (v0aL << 24);
    v1aH = (v1aH + high + carry(v1aL, low)) | 0;
    v1aL = (v1aL + low) | 0;
    low = (v0bL >>> 24) | ((v0aH & 0xff) << 8) | (v0bL & 0xff0000) | ((v0bH & 0xff00) << 16);
    high = ((v0bL >>> 8) & 0xff) | ((v0aH >>> 8) & 0xff00) | ((v0bL & 0xff) << 16) | (v0aH & 0xff000000);
    v1bH = (v1bH + high + carry(v1bL, low)) | 0;
    v1bL = (v1bL + low) | 0;
  }
  put(state, V0 + pair, v0aL, v0aH, v0bL, v0bH);
  put(state, V1 + pair, v1aL, v1aH, v1bL, v1bH);
  put(state, MUL0 + pair, mul0aL, mul0aH, mul0bL, mul0bH);
  put(state, MUL1 + pair, mul1aL, mul1aH, mul1bL, mul1bH);
}

function put(state: Int32Array, at: number, a: number, b: number, c: number, d: number): void {
  state[at] = a;
  state[at + 1] = b;
  state[at + 2] = c;
  state[at + 3] = d;
}

/** The carry out of the sum of two halves. */
function carry(a: number, b: number): number {
  return ((a & b) | ((a | b) & ~(a + b))) >>> 31;
}

/** The upper half of the product of two unsigned halves. A double is off by at most 2^11, which the rounding removes. */
function upperProduct(a: number, b: number): number {
  return (((a >>> 0) * (b >>> 0) - (Math.imul(a, b) >>> 0)) * 2 ** -32 + 0.5) | 0;
}
