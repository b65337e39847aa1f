/**
 * Encrypts a link to a node that offers no TLS key. Each write is one AES-256-GCM record. Records are numbered, so none
 * can be dropped or replayed. It takes four to ten times the CPU time of TLS.
 */
import { createCipheriv, createDecipheriv } from "node:crypto";
import { Malformed } from "../../protocol/bytes/varint.ts";
import { LENGTH_BYTES } from "./frames.ts";
import { writeU32 } from "../../protocol/bytes/bytes.ts";

const CIPHER = "aes-256-gcm";
const TAG_BYTES = 16;

export class RecordSeal {
  readonly #key: Uint8Array;
  /** The record counter, which is the nonce. No key is used for two connections. */
  readonly #number = new Uint8Array(12);
  readonly #view = new DataView(this.#number.buffer);

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Returns a record, prefixed with its length. */
  seal(bytes: Uint8Array): Uint8Array {
    const cipher = createCipheriv(CIPHER, this.#key, this.#next());
    const sealed = cipher.update(bytes);
    cipher.final();
    const record = new Uint8Array(LENGTH_BYTES + sealed.length + TAG_BYTES);
    writeU32(record, 0, sealed.length + TAG_BYTES);
    record.set(sealed, LENGTH_BYTES);
    record.set(cipher.getAuthTag(), LENGTH_BYTES + sealed.length);
    return record;
  }

  /** Returns a record's plaintext. Throws Malformed unless it is the next record in order. */
  open(record: Uint8Array): Uint8Array {
    const end = record.length - TAG_BYTES;
    if (end < 0) throw new Malformed("record cut off", record.length);
    const decipher = createDecipheriv(CIPHER, this.#key, this.#next());
    decipher.setAuthTag(record.subarray(end));
    const bytes = decipher.update(record.subarray(0, end));
    try {
      decipher.final();
    } catch {
      throw new Malformed("record that was not sealed for this link", 0);
    }
    return bytes;
  }

  #next(): Uint8Array {
    this.#view.setBigUint64(4, this.#view.getBigUint64(4) + 1n);
    return this.#number;
  }
}
