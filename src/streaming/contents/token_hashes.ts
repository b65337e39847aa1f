/**
 * Narrows a wildcard lookup before any name is read. Each subject has a hash byte for each of its first eight tokens, and
 * each block of subjects has a Bloom filter of these tokens. A lookup skips the blocks that lack one of a pattern's literal
 * tokens, and compares two words per subject in the others.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";

const TOKENS = 8;
const BLOCK_SHIFT = 8;
const BLOCK = 1 << BLOCK_SHIFT;
/** Two words per subject, followed by the Bloom filter. */
const BLOOM = 2 * BLOCK;
const BLOOM_BITS = 8_192;
const BITS_PER_TOKEN = 3;
const DOT = 0x2e;
const encoder = new TextEncoder();
/** Stands for each block without subjects. It is never written. */
const NO_BLOCK = new Int32Array(BLOOM + BLOOM_BITS / 32);

/** A pattern's literal tokens. */
export class TokenQuery {
  /** The hash bytes, and the masks that select those of the literal tokens. */
  readonly #words = new Int32Array(4);
  readonly #bits: number[] = [];

  constructor(pattern: string) {
    const bytes = encoder.encode(pattern);
    hashTokens({ bytes, start: 0, end: bytes.length });
    pattern.split(".", TOKENS).forEach((token, i) => {
      if (token === "*" || token === ">") return;
      this.#words[i >> 2]! |= byteOf(i);
      this.#words[2 + (i >> 2)]! |= 0xff << 8 * (i & 3);
      for (let k = 0; k < BITS_PER_TOKEN; k++) this.#bits.push(bitOf(i, k));
    });
  }

  mayBeIn(block: Int32Array): boolean {
    for (const bit of this.#bits) if ((block[BLOOM + (bit >> 5)]! & 1 << bit) === 0) return false;
    return true;
  }

  mayMatch(block: Int32Array, row: number): boolean {
    const words = this.#words;
    return ((block[2 * row]! ^ words[0]!) & words[2]! | (block[2 * row + 1]! ^ words[1]!) & words[3]!) === 0;
  }
}

export class TokenHashes {
  readonly #blocks: Int32Array[] = [];
  /** By block: the subjects that were added to its Bloom filter, which keeps the tokens of deleted ones. */
  readonly #added: number[] = [];
  readonly #nameOf: (id: number) => ByteRun;
  /** All subjects start with these bytes. */
  #prefix: Uint8Array | undefined;

  /** `nameOf` returns an empty name for an id that is not in use. */
  constructor(nameOf: (id: number) => ByteRun) {
    this.#nameOf = nameOf;
  }

  /** Called for each new subject. */
  add(id: number): void {
    const place = id >> BLOCK_SHIFT;
    while (this.#blocks.length <= place) {
      this.#blocks.push(NO_BLOCK);
      this.#added.push(0);
    }
    if (this.#blocks[place] === NO_BLOCK) this.#blocks[place] = new Int32Array(NO_BLOCK.length);
    if (this.#added[place]! < 2 * BLOCK) return this.#write(id);
    this.#blocks[place]!.fill(0);
    this.#added[place] = 0;
    for (let each = place * BLOCK; each < (place + 1) * BLOCK; each++) this.#write(each);
  }

  /** Frees the blocks of the ids from `from` to before `end`, none of which is in use. Both are multiples of a block. */
  release(from: number, end: number): void {
    this.#blocks.fill(NO_BLOCK, from >> BLOCK_SHIFT, end >> BLOCK_SHIFT);
    this.#added.fill(0, from >> BLOCK_SHIFT, end >> BLOCK_SHIFT);
  }

  /** Whether all subjects are known to start with `prefix`, and to be longer. */
  allStartWith(prefix: Uint8Array): boolean {
    const shared = this.#prefix;
    return shared !== undefined && prefix.length <= shared.length && prefix.every((byte, i) => byte === shared[i]);
  }

  mayMatch(queries: readonly TokenQuery[], id: number): boolean {
    const block = this.#blocks[id >> BLOCK_SHIFT]!;
    for (let i = 0; i < queries.length; i++) if (queries[i]!.mayMatch(block, id & BLOCK - 1)) return true;
    return false;
  }

  /** Returns the first id from `from` on whose subject may match, or 0. */
  next(queries: readonly TokenQuery[], from: number): number {
    const blocks = this.#blocks;
    for (let place = from >> BLOCK_SHIFT, start = from & BLOCK - 1; place < blocks.length; place++, start = 0) {
      const block = blocks[place]!;
      let found = BLOCK;
      for (let i = 0; i < queries.length; i++) {
        const query = queries[i]!;
        if (start === 0 && !query.mayBeIn(block)) continue;
        for (let row = start; row < found; row++) if (query.mayMatch(block, row)) found = row;
      }
      if (found < BLOCK) return place * BLOCK + found;
    }
    return 0;
  }

  #write(id: number): void {
    const name = this.#nameOf(id);
    if (name.end === name.start) return;
    const block = this.#blocks[id >> BLOCK_SHIFT]!;
    const at = 2 * (id & BLOCK - 1);
    block[at] = block[at + 1] = 0;
    for (let i = 0, count = hashTokens(name); i < count; i++) {
      block[at + (i >> 2)]! |= byteOf(i);
      for (let k = 0; k < BITS_PER_TOKEN; k++) {
        const bit = bitOf(i, k);
        block[BLOOM + (bit >> 5)]! |= 1 << bit;
      }
    }
    this.#added[id >> BLOCK_SHIFT]!++;
    this.#shortenPrefix(name);
  }

  #shortenPrefix({ bytes, start, end }: ByteRun): void {
    const prefix = this.#prefix ??= bytes.slice(start, end);
    let length = 0;
    while (length < prefix.length && start + length < end - 1 && prefix[length] === bytes[start + length]) length++;
    if (length < prefix.length) this.#prefix = prefix.subarray(0, length);
  }
}

/** The result of the last call of {@link hashTokens}. */
const hashes = new Int32Array(TOKENS);

/** Hashes each token together with its position, and returns how many there are. */
function hashTokens({ bytes, start, end }: ByteRun): number {
  let count = 0;
  for (let i = start, hash = 0; i <= end && count < TOKENS; i++) {
    if (i < end && bytes[i] !== DOT) hash = Math.imul(hash ^ bytes[i]!, 0x9e3779b1);
    else {
      hashes[count] = Math.imul(hash ^ hash >>> 15, 0x85ebca6b);
      hash = ++count << 8;
    }
  }
  return count;
}

/** Returns a token's hash byte, shifted to its place in a word. */
function byteOf(token: number): number {
  return hashes[token]! >>> 24 << 8 * (token & 3);
}

function bitOf(token: number, k: number): number {
  return hashes[token]! >>> 8 * k & BLOOM_BITS - 1;
}
