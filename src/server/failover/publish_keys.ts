/** A set of STAN publishes, keyed by the bytes of client and guid. It allocates nothing per message. */
import { MARKS, messageKind, type PackedMessages } from "../../protocol/operations/operations.ts";
import { copyBytes, grown, sameBytes } from "../../protocol/bytes/bytes.ts";

const FIRST_BYTES = 64 * 1024;
const FIRST_KEYS = 1024;
/** Per key: the start of its client, the start and end of its guid, and its hash. */
const FIELDS = 4;
/** The slot table is at most half full. */
const FIRST_SLOTS = 2 * FIRST_KEYS;

export class PublishKeys {
  /** Open addressing. A slot holds a key's number plus one, or 0 if it is free. The length is a power of two. */
  #slots = new Int32Array(FIRST_SLOTS);
  #fields = new Int32Array(FIRST_KEYS * FIELDS);
  #bytes = new Uint8Array(FIRST_BYTES);
  #used = 0;
  size = 0;

  /** Adds the keys of the STAN publishes among these messages. */
  add(messages: PackedMessages): void {
    const { count, bytes, bounds } = messages;
    for (let i = 0, at = 0; i < count; i++, at += MARKS) {
      if (messageKind(messages, i) !== "stan") continue;
      this.#add(bytes, bounds[at + 3]!, bounds[at + 4]!, bounds[at + 1]!, bounds[at + 2]!);
    }
  }

  #add(bytes: Uint8Array, clientStart: number, clientEnd: number, guidStart: number, guidEnd: number): void {
    const hash = hashOf(bytes, clientStart, clientEnd, bytes, guidStart, guidEnd);
    // Duplicates are skipped, because a client that reuses one guid would otherwise make every look-up linear.
    if (this.#find(hash, bytes, clientStart, clientEnd, bytes, guidStart, guidEnd)) return;
    const clientLength = clientEnd - clientStart;
    const end = this.#used + clientLength + guidEnd - guidStart;
    if (end > this.#bytes.length) {
      this.#bytes = grown(this.#bytes, new Uint8Array(Math.max(end, 2 * this.#bytes.length)));
    }
    const at = this.size * FIELDS;
    if (at === this.#fields.length) this.#fields = grown(this.#fields, new Int32Array(2 * at));
    copyBytes(bytes, clientStart, clientEnd, this.#bytes, this.#used);
    copyBytes(bytes, guidStart, guidEnd, this.#bytes, this.#used + clientLength);
    this.#fields[at] = this.#used;
    this.#fields[at + 1] = this.#used + clientLength;
    this.#fields[at + 2] = this.#used = end;
    this.#fields[at + 3] = hash;
    if (2 * this.size >= this.#slots.length) this.#spread();
    this.#place(this.size++, hash);
  }

  has(
    client: Uint8Array,
    clientStart: number,
    clientEnd: number,
    guid: Uint8Array,
    guidStart: number,
    guidEnd: number,
  ): boolean {
    const hash = hashOf(client, clientStart, clientEnd, guid, guidStart, guidEnd);
    return this.#find(hash, client, clientStart, clientEnd, guid, guidStart, guidEnd);
  }

  #find(
    hash: number,
    client: Uint8Array,
    clientStart: number,
    clientEnd: number,
    guid: Uint8Array,
    guidStart: number,
    guidEnd: number,
  ): boolean {
    const fields = this.#fields;
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = hash & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const at = (slots[slot]! - 1) * FIELDS;
      if (fields[at + 3] !== hash) continue;
      const middle = fields[at + 1]!;
      if (
        sameBytes(this.#bytes, middle, fields[at + 2]!, guid, guidStart, guidEnd) &&
        sameBytes(this.#bytes, fields[at]!, middle, client, clientStart, clientEnd)
      ) return true;
    }
    return false;
  }

  #place(key: number, hash: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let slot = hash & mask;
    while (slots[slot] !== 0) slot = (slot + 1) & mask;
    slots[slot] = key + 1;
  }

  #spread(): void {
    this.#slots = new Int32Array(2 * this.#slots.length);
    for (let key = 0; key < this.size; key++) this.#place(key, this.#fields[key * FIELDS + 3]!);
  }
}

/** FNV-1a over client and guid, folded so that the low bits are well mixed. */
function hashOf(
  client: Uint8Array,
  clientStart: number,
  clientEnd: number,
  guid: Uint8Array,
  guidStart: number,
  guidEnd: number,
): number {
  let hash = 0x811c9dc5;
  for (let i = clientStart; i < clientEnd; i++) hash = Math.imul(hash ^ client[i]!, 0x01000193);
  for (let i = guidStart; i < guidEnd; i++) hash = Math.imul(hash ^ guid[i]!, 0x01000193);
  return hash ^ (hash >>> 15);
}
