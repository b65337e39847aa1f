/** Authenticated encryption with one derived key; the bytes are described in `file/FORMAT.md`. */
import { Buffer } from "node:buffer";
import { createCipheriv, createDecipheriv, createHash } from "node:crypto";
import type { Random } from "../../ports/random.ts";
import type { Offset, Sequence } from "../../protocol/units.ts";

/** Cipher codes: the first byte of sealed data. */
export const AES = 1, CHACHA = 2;
export type Cipher = typeof AES | typeof CHACHA;

const NONCE_SIZE = 12;
const TAG_SIZE = 16;
/** Bytes that sealing adds: code, nonce, tag. */
export const SEALED_OVERHEAD = 1 + NONCE_SIZE + TAG_SIZE;

/** Sealed data cannot be opened; the message is the Go server's. */
export class SealBroken extends Error {
  override readonly name = "SealBroken";
}

/** Returns the key that all others are derived from. */
export function masterKey(key: Uint8Array): Buffer {
  return createHash("sha256").update(key).digest();
}

/** Returns the key of a channel, or of another purpose. The leading zero bytes are part of the Go server's format. */
export function derivedKey(master: Buffer, channel: string): Buffer {
  const name = Buffer.from(channel, "utf8");
  return createHash("sha256").update(Buffer.concat([Buffer.alloc(33 + name.length), master, Buffer.from("."), name]))
    .digest();
}

export class Sealer {
  readonly #key: Buffer;
  readonly #cipher: Cipher;
  readonly #nonce = Buffer.alloc(NONCE_SIZE);

  /**
   * @param channel the name that the key is derived for; `undefined`: the master key itself
   * @param salt four random bytes
   * @param next the counter of the first nonce
   */
  constructor(master: Buffer, channel: string | undefined, cipher: Cipher, salt: Uint8Array, next: Sequence) {
    this.#key = channel === undefined ? master : derivedKey(master, channel);
    this.#cipher = cipher;
    this.#nonce.set(salt.subarray(0, 4));
    this.#nonce.writeBigUInt64BE(BigInt(next), 4);
  }

  /**
   * Seals `from[start, end)` into `into` at `at`, which has room for {@link SEALED_OVERHEAD} bytes more. Returns the
   * end offset.
   */
  seal(from: Uint8Array, start: Offset, end: Offset, into: Uint8Array, at: Offset): Offset {
    into[at++] = this.#cipher;
    into.set(this.#nonce, at);
    at += NONCE_SIZE;
    const data = from.subarray(start, end);
    const cipher = this.#cipher === AES
      ? createCipheriv("aes-256-gcm", this.#key, this.#nonce)
      : createCipheriv("chacha20-poly1305", this.#key, this.#nonce, { authTagLength: TAG_SIZE });
    const sealed = cipher.update(data);
    into.set(sealed, at);
    at += sealed.length;
    const rest = cipher.final();
    into.set(rest, at);
    at += rest.length;
    into.set(cipher.getAuthTag(), at);
    this.#advance();
    return at + TAG_SIZE;
  }

  /** Seals `bytes` into a new buffer. */
  sealed(bytes: Uint8Array): Uint8Array {
    const into = new Uint8Array(bytes.length + SEALED_OVERHEAD);
    this.seal(bytes, 0, bytes.length, into, 0);
    return into;
  }

  /** Opens what {@link seal} made, with either cipher. Throws SealBroken. */
  open(from: Uint8Array, start: Offset, end: Offset): Uint8Array {
    const length = end - start;
    if (length <= 1 + NONCE_SIZE) throw new SealBroken(`trying to decrypt data that is not (len=${length})`);
    const aes = from[start] === AES;
    const failed = `${aes ? "cipher" : "chacha20poly1305"}: message authentication failed`;
    if (length < SEALED_OVERHEAD) throw new SealBroken(failed);
    const nonce = from.subarray(start + 1, start + 1 + NONCE_SIZE);
    const opener = aes
      ? createDecipheriv("aes-256-gcm", this.#key, nonce)
      : createDecipheriv("chacha20-poly1305", this.#key, nonce, { authTagLength: TAG_SIZE });
    opener.setAuthTag(from.subarray(end - TAG_SIZE, end));
    try {
      const opened = opener.update(from.subarray(start + 1 + NONCE_SIZE, end - TAG_SIZE));
      const rest = opener.final();
      return rest.length === 0 ? opened : Buffer.concat([opened, rest]);
    } catch (cause) {
      throw new SealBroken(failed, { cause });
    }
  }

  /** The nonce as a whole is a big-endian number. */
  #advance(): void {
    for (let i = NONCE_SIZE - 1; i >= 0; i--) {
      this.#nonce[i] = (this.#nonce[i]! + 1) & 0xff;
      if (this.#nonce[i] !== 0) return;
    }
  }
}

/** Returns a sealer whose nonces start at one of 2^84 random places, for a key that every run and every node shares. */
export function sealerWithRandomNonce(master: Buffer, name: string, cipher: Cipher, random: Random): Sealer {
  const salt = new Uint8Array(4);
  random.fill(salt);
  return new Sealer(master, name, cipher, salt, random.below(2 ** 32) * 2 ** 20 + random.below(2 ** 20));
}

/** Whether stored data was sealed, by its first byte. */
export function isSealed(bytes: Uint8Array, start: Offset, end: Offset): boolean {
  return end > start && (bytes[start] === AES || bytes[start] === CHACHA);
}
