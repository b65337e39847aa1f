/**
 * Holds a payload once, however many outboxes wait to write it. Payloads are recognised by their bytes, so it does not matter
 * whether they come from one publish, from several reads of a stored message, or from another node.
 */
import { assert } from "../../../protocol/assert.ts";

/** A smaller payload fits into the buffer that a connection with output has anyway. */
export const SHARED_FROM = 3 * 1024;
const SAMPLES = 32;

export interface SharedPayload {
  /** They never change. */
  readonly bytes: Uint8Array;
  readonly key: number;
  holders: number;
}

export class SharedPayloads {
  /** Comparing costs about as much as copying, so payloads are shared only while much output waits. */
  isEnabled = false;
  /** The size of the payloads that have a holder. */
  bytes = 0;
  /** The bytes that were held since a reader has reset this. Each was copied, or its source may be garbage. */
  offered = 0;
  /** Of two payloads with one key, only the later is found. */
  readonly #byKey = new Map<number, SharedPayload>();

  /** The caller must {@link release} the result. `source` is not retained. */
  hold(source: Uint8Array): SharedPayload {
    const key = keyOf(source);
    let payload = this.#byKey.get(key);
    if (payload === undefined || !isSame(payload.bytes, source)) {
      this.#byKey.set(key, payload = { bytes: new Uint8Array(source), key, holders: 0 });
      this.bytes += source.length;
    }
    this.offered += source.length;
    payload.holders++;
    return payload;
  }

  release(payload: SharedPayload): void {
    assert(payload.holders > 0, "a payload is released once by each holder");
    if (--payload.holders > 0) return;
    this.bytes -= payload.bytes.length;
    if (this.#byKey.get(payload.key) === payload) this.#byKey.delete(payload.key);
  }
}

/** Hashes both ends, where headers and counters are, and some bytes between. */
function keyOf(bytes: Uint8Array): number {
  const { length } = bytes;
  const stride = Math.floor(length / SAMPLES);
  let key = length;
  for (let i = 0; i < SAMPLES; i++) {
    key = Math.imul(key ^ (bytes[i]! | bytes[length - 1 - i]! << 8 | bytes[i * stride]! << 16), 0x01000193);
  }
  return key;
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  const { length } = one;
  if (length !== other.length) return false;
  const [a, b] = [new DataView(one.buffer, one.byteOffset), new DataView(other.buffer, other.byteOffset)];
  let at = 0;
  for (; at + 4 <= length; at += 4) if (a.getInt32(at, true) !== b.getInt32(at, true)) return false;
  for (; at < length; at++) if (one[at] !== other[at]) return false;
  return true;
}
