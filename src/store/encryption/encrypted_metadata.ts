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
import { SEALED_METADATA } from "../../protocol/messages/sealed_metadata.ts";
import { type Cipher, derivedKey, type MasterKeys, SealBroken, type Sealer, sealerWithRandomNonce } from "./sealer.ts";

interface StoredRecord {
  /** Its key in the inner store. */
  readonly place: string;
  readonly key: string;
  readonly text: string;
  /** Whether it is sealed with the current key. */
  readonly isCurrent: boolean;
}

export class MetadataCipher {
  readonly #sealer: Sealer;
  readonly #hashKey: Buffer;
  readonly #hasPreviousKey: boolean;

  constructor(keys: MasterKeys, cipher: Cipher, random: Random) {
    // Channel names contain no spaces, so these keys are no channel's.
    this.#sealer = sealerWithRandomNonce(keys, " notes", cipher, random);
    this.#hashKey = derivedKey(keys.current, " note keys");
    this.#hasPreviousKey = keys.previous !== undefined;
  }

  wrap(inner: MetadataLog): MetadataLog {
    return {
      set: (key, text) => inner.set(this.#storedKey(key), this.#storedText(key, text)),
      delete: (key) => inner.delete(this.#storedKey(key)),
      flush: () => inner.flush(),
    };
  }

  /**
   * Returns the records in plain text. If a migration was interrupted a record is there twice, and the one under the
   * current key counts. Throws StoreFailed `corrupt` for a wrong key.
   */
  open(stored: ReadonlyMap<string, string>): Map<string, string> {
    const records = this.#read(stored).sort((a, b) => Number(a.isCurrent) - Number(b.isCurrent));
    return new Map(records.map(({ key, text }) => [key, text]));
  }

  /** As {@link open}, for one record. */
  openRecord(key: string, text: string): [key: string, text: string] {
    return isSealedText(text) ? this.#openOne(text) : [key, text];
  }

  /**
   * Encrypts the records that are stored in plain text or under the previous key, and returns whether there were any.
   * The caller flushes.
   */
  migrate(stored: ReadonlyMap<string, string>, inner: MetadataLog): boolean {
    const candidates = this.#hasPreviousKey ? stored : [...stored].filter(([, text]) => !isSealedText(text));
    const outdated = this.#read(candidates).filter(({ isCurrent }) => !isCurrent);
    // The configuration comes first: once a record is hidden from older releases, they must not start.
    outdated.sort((a, b) => Number(b.key === STREAM_KEY) - Number(a.key === STREAM_KEY));
    for (const { place, key, text } of outdated) {
      const storedKey = this.#storedKey(key);
      if (storedKey === place || !stored.has(storedKey)) inner.set(storedKey, this.#storedText(key, text));
      if (storedKey !== place) inner.delete(place);
    }
    return outdated.length > 0;
  }

  #read(stored: Iterable<readonly [string, string]>): StoredRecord[] {
    return Array.from(stored, ([place, storedText]) => {
      if (!isSealedText(storedText)) return { place, key: place, text: storedText, isCurrent: false };
      const [key, text] = this.#openOne(storedText);
      return { place, key, text, isCurrent: !this.#sealer.usedPreviousKey };
    });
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

function isSealedText(text: string): boolean {
  return text.startsWith(SEALED_METADATA);
}
