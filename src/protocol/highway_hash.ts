/** HighwayHash-64, the checksum of nats-server's files. Each 64-bit word is held as two 32-bit halves. */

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
    for (let word = 0; word < whole / 4; word += 8) update(state, this.#words, word);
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
    const packet = this.#input.subarray(start, start + PACKET);
    const odd = size & 3;
    const first = packet[size - odd]!;
    const middle = packet[size - odd + (odd >>> 1)]!;
    const last = packet[size - 1]!;
    const four = packet.slice(Math.max(0, size - 4), size);
    packet.fill(0, size - odd);
    if ((size & 16) !== 0) packet.set(four, PACKET - 4);
    else if (odd > 0) packet.set([first, middle, last], 16);
    update(state, this.#words, start / 4);
  }
}

function update(state: Int32Array, words: Int32Array, at: number): void {
  for (let i = 0; i < 8; i += 2) mix(state, i, words[at + i]!, words[at + i + 1]!);
  zip(state, V1, V0);
  zip(state, V1 + 4, V0 + 4);
  zip(state, V0, V1);
  zip(state, V0 + 4, V1 + 4);
}

/** A round with the state's own first words, their halves exchanged and the pairs as well. */
function permute(state: Int32Array): void {
  const a = state[V0]!, b = state[V0 + 1]!, c = state[V0 + 2]!, d = state[V0 + 3]!;
  const e = state[V0 + 4]!, f = state[V0 + 5]!, g = state[V0 + 6]!, h = state[V0 + 7]!;
  mix(state, 0, f, e);
  mix(state, 2, h, g);
  mix(state, 4, b, a);
  mix(state, 6, d, c);
  zip(state, V1, V0);
  zip(state, V1 + 4, V0 + 4);
  zip(state, V0, V1);
  zip(state, V0 + 4, V1 + 4);
}

/** Takes one word of input into the word `i / 2` of each part. */
function mix(state: Int32Array, i: number, low: number, high: number): void {
  const v1 = V1 + i;
  const v0 = V0 + i;
  const m0 = MUL0 + i;
  const m1 = MUL1 + i;
  let sum = (state[m0]! >>> 0) + (low >>> 0);
  const added = (state[m0 + 1]! + high + (sum > 0xffffffff ? 1 : 0)) | 0;
  sum = (state[v1]! >>> 0) + (sum >>> 0);
  const v1Low = sum | 0;
  const v1High = (state[v1 + 1]! + added + (sum > 0xffffffff ? 1 : 0)) | 0;
  state[v1] = v1Low;
  state[v1 + 1] = v1High;
  const v0High = state[v0 + 1]!;
  state[m0] = state[m0]! ^ Math.imul(v1Low, v0High);
  state[m0 + 1] = state[m0 + 1]! ^ upperProduct(v1Low, v0High);
  sum = (state[v0]! >>> 0) + (state[m1]! >>> 0);
  const v0Low = sum | 0;
  state[v0] = v0Low;
  state[v0 + 1] = (v0High + state[m1 + 1]! + (sum > 0xffffffff ? 1 : 0)) | 0;
  state[m1] = state[m1]! ^ Math.imul(v0Low, v1High);
  state[m1 + 1] = state[m1 + 1]! ^ upperProduct(v0Low, v1High);
}

/** The upper half of the product of two unsigned halves. */
function upperProduct(a: number, b: number): number {
  const aLow = a & 0xffff;
  const aHigh = a >>> 16;
  const bLow = b & 0xffff;
  const bHigh = b >>> 16;
  // No sum of these exceeds 32 bits.
  const middle = (Math.imul(aHigh, bLow) + (Math.imul(aLow, bLow) >>> 16)) | 0;
  const other = (Math.imul(aLow, bHigh) + (middle & 0xffff)) | 0;
  return (Math.imul(aHigh, bHigh) + (middle >>> 16) + (other >>> 16)) | 0;
}

/** Adds the bytes of the two words at `from`, in another order, to the two words at `to`. */
function zip(state: Int32Array, from: number, to: number): void {
  const v0 = state[from]!;
  const v0High = state[from + 1]!;
  const v1 = state[from + 2]!;
  const v1High = state[from + 3]!;
  const low0 = (v0 >>> 24) | ((v1High & 0xff) << 8) | (v0 & 0xff0000) | ((v0High & 0xff00) << 16);
  const high0 = ((v1High >>> 16) & 0xff) | (v0 & 0xff00) | ((v1High >>> 8) & 0xff0000) | (v0 << 24);
  const low1 = (v1 >>> 24) | ((v0High & 0xff) << 8) | (v1 & 0xff0000) | ((v1High & 0xff00) << 16);
  const high1 = ((v1 >>> 8) & 0xff) | ((v0High >>> 8) & 0xff00) | ((v1 & 0xff) << 16) | (v0High & 0xff000000);
  let sum = (state[to]! >>> 0) + (low0 >>> 0);
  state[to] = sum | 0;
  state[to + 1] = (state[to + 1]! + high0 + (sum > 0xffffffff ? 1 : 0)) | 0;
  sum = (state[to + 2]! >>> 0) + (low1 >>> 0);
  state[to + 2] = sum | 0;
  state[to + 3] = (state[to + 3]! + high1 + (sum > 0xffffffff ? 1 : 0)) | 0;
}
