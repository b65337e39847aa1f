/**
 * nats-server's encryption at rest. Each stream, consumer and block has a key file: a nonce, and a seed that is sealed with
 * a key derived from the server's secret. The size of the key file tells the cipher.
 */
// deno-lint-ignore-file no-import-prefix
import { createDecipheriv, createHmac } from "node:crypto";
import { gcm } from "npm:@noble/ciphers@2.5.0/aes.js";
import { xchacha20, xchacha20poly1305 } from "npm:@noble/ciphers@2.5.0/chacha.js";
import { CorruptFile } from "./fields.ts";

export interface Secret {
  /** The `key` of the `jetstream` block. */
  readonly key: string;
  /** Its `prev_key`. During a key change, each key file is sealed with either key. */
  readonly previousKey?: string | undefined;
  readonly account: string;
}

/** A sealed seed has 32 bytes and a tag of 16. */
const SEALED_SEED = 48;
const AES_NONCE = 16;
const CHACHA_NONCE = 24;
/** The runtime's AES allocates its output, so a block is decrypted in pieces. */
const AES_PIECE = 64 * 1024;

/** The content of one key file. */
export class FileKey {
  readonly #nonce: Uint8Array;
  readonly #seed: Uint8Array;

  /** `context`: `<stream>`, `<stream>:<block>` or `<stream>.<consumer>`. Throws CorruptFile. */
  constructor(keyFile: Uint8Array, context: string, secret: Secret | undefined) {
    if (secret === undefined) throw new CorruptFile("it is encrypted, and no key is configured");
    const nonceSize = keyFile.length - SEALED_SEED;
    if (nonceSize !== AES_NONCE && nonceSize !== CHACHA_NONCE) {
      throw new CorruptFile(`its key file has ${keyFile.length} bytes`);
    }
    this.#nonce = keyFile.slice(0, nonceSize);
    const seedBy = (key: string) => {
      const wrappingKey = createHmac("sha256", key).update(secret.account + context, "utf8").digest();
      const failure = "it is encrypted with another key, or its key file is corrupt";
      return unseal(new Uint8Array(wrappingKey), this.#nonce, keyFile.slice(nonceSize), failure);
    };
    try {
      this.#seed = seedBy(secret.key);
    } catch (error) {
      if (secret.previousKey === undefined) throw error;
      this.#seed = seedBy(secret.previousKey);
    }
  }

  /** Opens `meta.inf`, `o.dat` or `index.db`, which begin with a nonce of their own. Throws CorruptFile. */
  open(sealed: Uint8Array): Uint8Array {
    const size = this.#nonce.length;
    return unseal(this.#seed, sealed.slice(0, size), sealed.slice(size), UNDECRYPTABLE);
  }

  /** Opens `N.idx`, which uses the nonce of the key file. Throws CorruptFile. */
  openBlockIndex(sealed: Uint8Array): Uint8Array {
    return unseal(this.#seed, this.#nonce, sealed.slice(), UNDECRYPTABLE);
  }

  /** Decrypts in place. A block is not authenticated; its records have checksums. */
  decryptBlock(block: Uint8Array): void {
    if (this.#nonce.length === CHACHA_NONCE) return void xchacha20(this.#seed, this.#nonce, block, block);
    const cipher = createDecipheriv("aes-256-ctr", this.#seed, this.#nonce);
    let filled = 0;
    const put = (plain: Uint8Array) => {
      block.set(plain, filled);
      filled += plain.length;
    };
    for (let at = 0; at < block.length; at += AES_PIECE) put(cipher.update(block.subarray(at, at + AES_PIECE)));
    put(cipher.final());
  }
}

const UNDECRYPTABLE = "it cannot be decrypted";

function unseal(key: Uint8Array, nonce: Uint8Array, sealed: Uint8Array, failure: string): Uint8Array {
  try {
    return (nonce.length === AES_NONCE ? gcm(key, nonce) : xchacha20poly1305(key, nonce)).decrypt(sealed);
  } catch (cause) {
    throw new CorruptFile(failure, { cause });
  }
}
