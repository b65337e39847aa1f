/**
 * Encrypts a channel's metadata records, whose keys and texts contain subjects and filters.
 *
 *     stored key:   "$" base64url(first 16 bytes of HMAC-SHA-256(key))
 *     stored text:  "$sealed:" base64(sealed(key length ":" key text))
 *
 * The record of a stream's configuration keeps its key. A release that cannot decrypt it then refuses to start, instead
 * of taking the stream for a channel and evicting its messages by the channel limits.
 */
import { Buffer } from "node:buffer";
import { createHmac } from "node:crypto";
import type { Random } from "../../ports/random.ts";
import { type MetadataLog, StoreFailed } from "../../ports/store.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { SEALED_METADATA } from "../../protocol/sealed_metadata.ts";
import { type Cipher, derivedKey, SealBroken, type Sealer, sealerWithRandomNonce } from "./sealer.ts";

export class MetadataCipher {
  readonly #sealer: Sealer;
  readonly #hashKey: Buffer;

  constructor(master: Buffer, cipher: Cipher, random: Random) {
    // Channel names contain no spaces, so these keys are no channel's.
    this.#sealer = sealerWithRandomNonce(master, " notes", cipher, random);
    this.#hashKey = derivedKey(master, " note keys");
  }

  wrap(inner: MetadataLog): MetadataLog {
    return {
      set: (key, text) => inner.set(this.#storedKey(key), this.#storedText(key, text)),
      delete: (key) => inner.delete(this.#storedKey(key)),
      flush: () => inner.flush(),
    };
  }

  /**
   * Returns the records in plain text. If a migration was interrupted a record is there twice, and the encrypted one
   * counts. Throws StoreFailed `corrupt` for a wrong key.
   */
  open(stored: ReadonlyMap<string, string>): Map<string, string> {
    const metadata = new Map(plainMetadata(stored));
    for (const text of stored.values()) if (text.startsWith(SEALED_METADATA)) metadata.set(...this.#openOne(text));
    return metadata;
  }

  /** Encrypts the records that were stored in plain text, and returns whether there were any. The caller flushes. */
  migrate(stored: ReadonlyMap<string, string>, inner: MetadataLog): boolean {
    const plain = plainMetadata(stored);
    // The configuration comes first: once a record is hidden from older releases, they must not start.
    for (const [key, text] of plain.sort(([a], [b]) => Number(b === STREAM_KEY) - Number(a === STREAM_KEY))) {
      const storedKey = this.#storedKey(key);
      if (storedKey === key || !stored.has(storedKey)) inner.set(storedKey, this.#storedText(key, text));
      if (storedKey !== key) inner.delete(key);
    }
    return plain.length > 0;
  }

  #storedKey(key: string): string {
    if (key === STREAM_KEY) return key;
    return `$${createHmac("sha256", this.#hashKey).update(key).digest().toString("base64url", 0, 16)}`;
  }

  #storedText(key: string, text: string): string {
    const { buffer, length } = this.#sealer.sealed(Buffer.from(`${key.length}:${key}${text}`));
    return SEALED_METADATA + Buffer.from(buffer, 0, length).toString("base64");
  }

  #openOne(stored: string): [key: string, text: string] {
    const sealed = Buffer.from(stored.slice(SEALED_METADATA.length), "base64");
    try {
      const plain = new TextDecoder().decode(this.#sealer.open(sealed, 0, sealed.length));
      const keyStart = plain.indexOf(":") + 1;
      const keyEnd = keyStart + Number.parseInt(plain);
      return [plain.slice(keyStart, keyEnd), plain.slice(keyEnd)];
    } catch (cause) {
      if (!(cause instanceof SealBroken)) throw cause;
      const text =
        `the encryption key is not the one that this store was written with (stream metadata: ${cause.message})`;
      throw new StoreFailed("corrupt", text, { cause });
    }
  }
}

function plainMetadata(stored: ReadonlyMap<string, string>): [key: string, text: string][] {
  return [...stored].filter(([, text]) => !text.startsWith(SEALED_METADATA));
}
