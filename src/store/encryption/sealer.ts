/** Authenticated encryption with one derived key; the bytes are described in `file/FORMAT.md`. */
import { Buffer } from "node:buffer";
import {
  type CipherCCM,
  type CipherGCM,
  createCipheriv,
  createDecipheriv,
  createHash,
  type DecipherCCM,
  type DecipherGCM,
} from "node:crypto";
import type { Random } from "../../ports/random.ts";
import type { Offset, Sequence } from "../../protocol/units.ts";

/** Cipher codes: the first byte of sealed data. */
export const AES = 1, CHACHA = 2;
export type Cipher = typeof AES | typeof CHACHA;

const NONCE_SIZE = 12;
const HEAD_SIZE = 1 + NONCE_SIZE;
const TAG_SIZE = 16;
/** Bytes that sealing adds: code, nonce, tag. */
export const SEALED_OVERHEAD = HEAD_SIZE + TAG_SIZE;

/** Sealed data cannot be opened; the message is the Go server's. */
export class SealBroken extends Error {
  override readonly name = "SealBroken";
}

/** Returns the key that all others are derived from. */
export function masterKey(key: Uint8Array): Buffer {
  return createHash("sha256").update(key).digest();
}

/** Data is sealed with `current`, and opened with either key. */
export interface MasterKeys {
  readonly current: Buffer;
  readonly previous?: Buffer | undefined;
}

/** Returns the key of a channel, or of another purpose. The leading zero bytes are part of the Go server's format. */
export function derivedKey(master: Buffer, channel: string): Buffer {
  const name = Buffer.from(channel, "utf8");
  return createHash("sha256").update(Buffer.concat([Buffer.alloc(33 + name.length), master, Buffer.from("."), name]))
    .digest();
}

export class Sealer {
  /** Whether the last successful {@link open} needed the previous key. */
  usedPreviousKey = false;
  readonly #key: Buffer;
  readonly #previousKey: Buffer | undefined;
  readonly #cipher: Cipher;
  readonly #nonce = Buffer.alloc(NONCE_SIZE);

  /**
   * @param channel the name that the key is derived for; `undefined`: the master key itself
   * @param salt four random bytes
   * @param next the counter of the first nonce
   */
  constructor(keys: MasterKeys, channel: string | undefined, cipher: Cipher, salt: Uint8Array, next: Sequence) {
    const derive = (master: Buffer) => channel === undefined ? master : derivedKey(master, channel);
    this.#key = derive(keys.current);
    this.#previousKey = keys.previous && derive(keys.previous);
    this.#cipher = cipher;
    this.#nonce.set(salt.subarray(0, 4));
    this.#nonce.writeBigUInt64BE(BigInt(next), 4);
  }

  /**
   * Seals `from[start, end)` into `into` at `at`, which has room for {@link SEALED_OVERHEAD} bytes more. Returns the
   * end offset.
   */
  seal(from: Uint8Array, start: Offset, end: Offset, into: Uint8Array, at: Offset): Offset {
    const cipher = this.#begin(into, at);
    at = put(into, at + HEAD_SIZE, cipher.update(from.subarray(start, end)));
    return put(into, put(into, at, cipher.final()), cipher.getAuthTag());
  }

  /** Seals `bytes` into a new buffer. */
  sealed(bytes: Uint8Array): Uint8Array {
    const into = new Uint8Array(bytes.length + SEALED_OVERHEAD);
    this.seal(bytes, 0, bytes.length, into, 0);
    return into;
  }

  /** As {@link sealed}, `step` bytes at a time. */
  *sealInSteps(bytes: Uint8Array, step: number): Generator<void, Uint8Array, void> {
    const into = new Uint8Array(bytes.length + SEALED_OVERHEAD);
    const cipher = this.#begin(into, 0);
    let at = HEAD_SIZE;
    for (let from = 0; from < bytes.length; from += step) {
      if (from > 0) yield;
      at = put(into, at, cipher.update(bytes.subarray(from, from + step)));
    }
    put(into, put(into, at, cipher.final()), cipher.getAuthTag());
    return into;
  }

  /** Opens what {@link seal} made, with either cipher and either key. Throws SealBroken. */
  open(from: Uint8Array, start: Offset, end: Offset): Uint8Array {
    if (this.#previousKey === undefined) return openWith(this.#key, from, start, end);
    // Neighbours mostly share their key, so the last one is tried first.
    const [first, second] = this.usedPreviousKey ? [this.#previousKey, this.#key] : [this.#key, this.#previousKey];
    try {
      return openWith(first, from, start, end);
    } catch (error) {
      if (!(error instanceof SealBroken)) throw error;
      const opened = openWith(second, from, start, end);
      this.usedPreviousKey = !this.usedPreviousKey;
      return opened;
    }
  }

  /** As {@link open}, in place and `step` bytes at a time. */
  *openInSteps(sealed: Uint8Array, step: number): Generator<void, Uint8Array, void> {
    if (this.#previousKey === undefined) return yield* openWithInSteps(this.#key, sealed, step);
    try {
      // A wrong key is noticed only at the end, when it has overwritten the data.
      return yield* openWithInSteps(this.#key, new Uint8Array(sealed), step);
    } catch (error) {
      if (!(error instanceof SealBroken)) throw error;
      return yield* openWithInSteps(this.#previousKey, sealed, step);
    }
  }

  /** Writes the cipher's code and the next nonce at `at`. The nonce is spent at once, so no other call can reuse it. */
  #begin(into: Uint8Array, at: Offset): CipherGCM | CipherCCM {
    into[at] = this.#cipher;
    into.set(this.#nonce, at + 1);
    const cipher = this.#cipher === AES
      ? createCipheriv("aes-256-gcm", this.#key, this.#nonce)
      : createCipheriv("chacha20-poly1305", this.#key, this.#nonce, { authTagLength: TAG_SIZE });
    this.#advance();
    return cipher;
  }

  /** The nonce as a whole is a big-endian number. */
  #advance(): void {
    for (let i = NONCE_SIZE - 1; i >= 0; i--) {
      this.#nonce[i] = (this.#nonce[i]! + 1) & 0xff;
      if (this.#nonce[i] !== 0) return;
    }
  }
}

function openWith(key: Buffer, from: Uint8Array, start: Offset, end: Offset): Uint8Array {
  const opener = openerOf(key, from, start, end);
  try {
    const opened = opener.update(from.subarray(start + HEAD_SIZE, end - TAG_SIZE));
    const rest = opener.final();
    return rest.length === 0 ? opened : Buffer.concat([opened, rest]);
  } catch (cause) {
    throw authenticationFailed(from[start]!, { cause });
  }
}

function* openWithInSteps(key: Buffer, sealed: Uint8Array, step: number): Generator<void, Uint8Array, void> {
  const opener = openerOf(key, sealed, 0, sealed.length);
  const data = sealed.subarray(HEAD_SIZE, sealed.length - TAG_SIZE);
  try {
    let at = 0;
    for (let from = 0; from < data.length; from += step) {
      if (from > 0) yield;
      at = put(data, at, opener.update(data.subarray(from, from + step)));
    }
    put(data, at, opener.final());
    return data;
  } catch (cause) {
    throw authenticationFailed(sealed[0]!, { cause });
  }
}

function openerOf(key: Buffer, from: Uint8Array, start: Offset, end: Offset): DecipherGCM | DecipherCCM {
  const length = end - start;
  if (length <= HEAD_SIZE) throw new SealBroken(`trying to decrypt data that is not (len=${length})`);
  if (length < SEALED_OVERHEAD) throw authenticationFailed(from[start]!);
  const nonce = from.subarray(start + 1, start + HEAD_SIZE);
  const opener = from[start] === AES
    ? createDecipheriv("aes-256-gcm", key, nonce)
    : createDecipheriv("chacha20-poly1305", key, nonce, { authTagLength: TAG_SIZE });
  opener.setAuthTag(from.subarray(end - TAG_SIZE, end));
  return opener;
}

/** Returns the offset after the bytes. */
function put(into: Uint8Array, at: Offset, bytes: Uint8Array): Offset {
  into.set(bytes, at);
  return at + bytes.length;
}

function authenticationFailed(code: number, options?: ErrorOptions): SealBroken {
  return new SealBroken(`${code === AES ? "cipher" : "chacha20poly1305"}: message authentication failed`, options);
}

/** Returns a sealer whose nonces start at one of 2^84 random places, for a key that every run and every node shares. */
export function sealerWithRandomNonce(keys: MasterKeys, name: string, cipher: Cipher, random: Random): Sealer {
  const salt = new Uint8Array(4);
  random.fill(salt);
  return new Sealer(keys, name, cipher, salt, random.below(2 ** 32) * 2 ** 20 + random.below(2 ** 20));
}

/** Whether stored data was sealed, by its first byte. */
export function isSealed(bytes: Uint8Array, start: Offset, end: Offset): boolean {
  return end > start && (bytes[start] === AES || bytes[start] === CHACHA);
}
