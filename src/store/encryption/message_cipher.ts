/**
 * Encrypts and decrypts the fields of one channel's stored messages.
 *
 * A message whose subject is the channel's name has the Go server's format: the subject stays readable, like the name of
 * the channel's directory, and headers and data are sealed with the channel's key. Every other subject is sealed too, and
 * marked by a leading space, which no subject has. All fields of such a message use a second key, so that an older release
 * finds the message unreadable instead of delivering it under a garbled subject.
 */
import type { Random } from "../../ports/random.ts";
import { HEADERS_TAG } from "../../protocol/messages/message_headers.ts";
import type { Offset, Sequence } from "../../protocol/units.ts";
import { varintLength, VarintReader, writeVarint } from "../../protocol/bytes/varint.ts";
import { type Cipher, isSealed, type MasterKeys, SEALED_OVERHEAD, Sealer, sealerWithRandomNonce } from "./sealer.ts";

const SUBJECT_TAG = 0x12;
const DATA_TAG = 0x22;
const SEALED_SUBJECT = 0x20;
/** The most that sealing adds to a message: to each of three fields the overhead, a longer length and the mark. */
const GROWTH_MAX = 3 * (SEALED_OVERHEAD + 2);
const FIRST_SCRATCH = 4096;

export class MessageCipher {
  /** Holds the result of {@link seal} or {@link open} from offset 0, until the next call. */
  scratch: Uint8Array = new Uint8Array(FIRST_SCRATCH);
  /** Whether the last message that {@link open} has decrypted needed the previous key. */
  usedPreviousKey = false;
  readonly #name: Uint8Array;
  readonly #channelSealer: Sealer;
  readonly #makeStreamSealer: () => Sealer;
  #streamSealer: Sealer | undefined;
  readonly #reader = new VarintReader();
  // The field that `#next` has found starts at `#field`, and its content is `[#from, #to)`.
  #tag = 0;
  #field: Offset = 0;
  #from: Offset = 0;
  #to: Offset = 0;

  /** `next`: the sequence that the channel stores next. */
  constructor(channel: string, keys: MasterKeys, cipher: Cipher, random: Random, next: Sequence) {
    const salt = new Uint8Array(4);
    random.fill(salt);
    this.#name = new TextEncoder().encode(channel);
    this.#channelSealer = new Sealer(keys, channel, cipher, salt, next);
    this.#makeStreamSealer = () => sealerWithRandomNonce(keys, `${channel} subjects`, cipher, random);
  }

  /** Seals with the second key. Plain channels never need it. */
  get streamSealer(): Sealer {
    return this.#streamSealer ??= this.#makeStreamSealer();
  }

  /**
   * Returns the length of the sealed message in the scratch, or `undefined` if it has nothing to seal. `keepsSubject`
   * selects the format of releases that left all subjects readable.
   */
  seal(bytes: Uint8Array, start: Offset, end: Offset, keepsSubject = false): number | undefined {
    let sealer = this.#channelSealer;
    let copied = start;
    let at = 0;
    for (this.#reader.reset(bytes, start, end); this.#next(end);) {
      const isSubject = this.#tag === SUBJECT_TAG;
      if (isSubject && (keepsSubject || this.#isChannelName(bytes))) continue;
      if (isSubject) sealer = this.streamSealer;
      const into = at === 0 ? this.#reserve(end - start + GROWTH_MAX) : this.scratch;
      at = writeVarint(into, this.#copy(bytes, copied, this.#field, at), this.#tag);
      at = writeVarint(into, at, this.#to - this.#from + SEALED_OVERHEAD + (isSubject ? 1 : 0));
      if (isSubject) into[at++] = SEALED_SUBJECT;
      at = sealer.seal(bytes, this.#from, this.#to, into, at);
      copied = this.#to;
    }
    return copied === start ? undefined : this.#copy(bytes, copied, end, at);
  }

  /**
   * Returns the length of the plain message in the scratch, or `undefined` if it is plain. Throws SealBroken or
   * Malformed.
   */
  open(bytes: Uint8Array, start: Offset, end: Offset): number | undefined {
    let sealer = this.#channelSealer;
    let copied = start;
    let at = 0;
    for (this.#reader.reset(bytes, start, end); this.#next(end);) {
      const isSubject = this.#tag === SUBJECT_TAG;
      const from = this.#from + (isSubject ? 1 : 0);
      if ((isSubject && bytes[this.#from] !== SEALED_SUBJECT) || !isSealed(bytes, from, this.#to)) continue;
      if (isSubject) sealer = this.streamSealer;
      const plain = sealer.open(bytes, from, this.#to);
      this.usedPreviousKey = sealer.usedPreviousKey;
      const into = copied === start ? this.#reserve(end - start + varintLength(plain.length)) : this.scratch;
      at = this.#copy(bytes, copied, this.#field, at);
      if (plain.length > 0) {
        at = writeVarint(into, writeVarint(into, at, this.#tag), plain.length);
        at = this.#copy(plain, 0, plain.length, at);
      }
      copied = this.#to;
    }
    return copied === start ? undefined : this.#copy(bytes, copied, end, at);
  }

  /** Advances to the next subject, headers or data field that is not empty. */
  #next(end: Offset): boolean {
    const reader = this.#reader;
    while (!reader.done) {
      this.#field = reader.at;
      const tag = this.#tag = reader.readNumber();
      if (tag !== SUBJECT_TAG && tag !== HEADERS_TAG && tag !== DATA_TAG) {
        reader.skip(tag & 7);
        continue;
      }
      const length = reader.readNumber();
      this.#from = reader.at;
      this.#to = reader.at + length;
      if (this.#to > end) return false;
      reader.at = this.#to;
      if (length > 0) return true;
    }
    return false;
  }

  #isChannelName(bytes: Uint8Array): boolean {
    const name = this.#name;
    if (this.#to - this.#from !== name.length) return false;
    for (let i = 0; i < name.length; i++) if (bytes[this.#from + i] !== name[i]) return false;
    return true;
  }

  #reserve(size: number): Uint8Array {
    if (this.scratch.length < size) this.scratch = new Uint8Array(Math.max(size, this.scratch.length * 2));
    return this.scratch;
  }

  #copy(from: Uint8Array, start: Offset, end: Offset, at: Offset): Offset {
    this.scratch.set(from.subarray(start, end), at);
    return at + end - start;
  }
}
