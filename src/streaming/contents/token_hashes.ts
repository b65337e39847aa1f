/**
 * A hash byte for each of the first eight tokens of every subject. A wildcard lookup compares two words per subject,
 * and reads the names of only those whose hashes equal the pattern's literal tokens.
 */
import type { ByteRun } from "../../protocol/bytes.ts";

const TOKENS = 8;
/** The words per subject. */
const WORDS = 2;
const DOT = 0x2e;
const encoder = new TextEncoder();

export class TokenHashes {
  #words = new Int32Array(0);

  set(id: number, name: ByteRun): void {
    if (id * WORDS >= this.#words.length) {
      const larger = new Int32Array(Math.ceil((id + 1) * 1.5) * WORDS);
      larger.set(this.#words);
      this.#words = larger;
    }
    hashTokens(name, this.#words, id * WORDS);
  }

  /** Returns the ids from 1 to `highest` whose subjects may match one of the patterns, in ascending order. */
  candidates(patterns: readonly string[], highest: number): Iterable<number> {
    const words = this.#words;
    const end = Math.min(words.length, (highest + 1) * WORDS);
    const found: number[] = [];
    for (const pattern of patterns) {
      const [low, high, lowMask, highMask] = queryOf(pattern) as unknown as [number, number, number, number];
      for (let at = WORDS; at < end; at += WORDS) {
        if (((words[at]! ^ low) & lowMask | (words[at + 1]! ^ high) & highMask) === 0) found.push(at / WORDS);
      }
    }
    return patterns.length === 1 ? found : Uint32Array.from(found).sort().filter((id, i, all) => id !== all[i - 1]);
  }
}

function hashTokens({ bytes, start, end }: ByteRun, into: Int32Array, at: number): void {
  into[at] = into[at + 1] = 0;
  for (let i = start, token = 0, hash = 0; i <= end && token < TOKENS; i++) {
    if (i < end && bytes[i] !== DOT) hash = Math.imul(hash ^ bytes[i]!, 0x9e3779b1);
    else {
      into[at + (token >> 2)]! |= hash >>> 24 << 8 * (token & 3);
      hash = 0;
      token++;
    }
  }
}

/** Returns the hashes of a pattern's tokens, followed by the masks that select its literal ones. */
function queryOf(pattern: string): Int32Array {
  const query = new Int32Array(2 * WORDS);
  const bytes = encoder.encode(pattern);
  hashTokens({ bytes, start: 0, end: bytes.length }, query, 0);
  pattern.split(".", TOKENS).forEach((token, i) => {
    if (token !== "*" && token !== ">") query[WORDS + (i >> 2)]! |= 0xff << 8 * (i & 3);
  });
  return query;
}
