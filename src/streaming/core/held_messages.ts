/**
 * Finds the messages that wait for an earlier message of their key. A key that is the whole subject needs no memory,
 * because the index chains the messages of each subject. A key of some tokens has a queue, and beyond a limit a scan.
 */
import { bytesOf, type ByteText, byteText, joinBytes } from "../../protocol/bytes/byte_text.ts";
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Subject, SubjectIndex } from "../contents/mod.ts";

/** The sequences that the queues of one consumer hold in all, and those that each may hold beyond that. */
const QUEUED_MAX = 1_000_000;
const QUEUE_MIN = 64;
const DOT = 0x2e;

/** The held messages of one key: all of its messages after `last`, up to the consumer's cursor. */
export class HeldOfKey {
  /** From `queueStart` on: the first held messages, ascending. Some may have left the stream. */
  queue: Sequence[] = [];
  queueStart = 0;
  /** The first held message that is not in the queue; 0 if the queue is complete. */
  overflow: Sequence = 0;

  /** `last`: the newest message of the key that has been pending. */
  constructor(readonly key: ByteText, public last: Sequence) {}
}

export interface HeldSource {
  readonly index: SubjectIndex;
  /** See `MetadataOptions.order_by`. */
  readonly positions: readonly number[];
  /** Whether the consumer's filters match the subject. */
  readonly wants: (subject: ByteRun) => boolean;
  readonly cursor: () => Sequence;
  readonly queuedMax?: number;
}

export class HeldMessages {
  /** The number of held messages of all keys. */
  count = 0;
  /** The number of queue entries of all keys. */
  queued = 0;
  readonly #source: HeldSource;

  constructor(source: HeldSource) {
    this.#source = source;
  }

  keyOf(subject: ByteRun): ByteText {
    return keyOf(subject, this.#source.positions);
  }

  /** The cursor has passed a message of the key without making it pending. */
  add(held: HeldOfKey, sequence: Sequence): void {
    this.count++;
    if (this.#source.positions.length > 0 && held.overflow === 0) this.#enqueue(held, sequence);
  }

  /** Whether the key has a held message. With token positions, that message may have left the stream. */
  has(held: HeldOfKey): boolean {
    if (this.#source.positions.length === 0) return this.#nextInChain(held) > 0;
    return held.queueStart < held.queue.length || held.overflow > 0;
  }

  /** Removes and returns the key's first held message; 0 if there is none. */
  take(held: HeldOfKey): Sequence {
    const next = this.#source.positions.length === 0 ? this.#nextInChain(held) : this.#nextInQueue(held);
    if (next === 0) return 0;
    this.count--;
    return held.last = next;
  }

  /** Finds the held messages of `keys` in the index, at the cost of one scan up to the cursor. */
  rebuild(keys: ReadonlyMap<ByteText, HeldOfKey>): void {
    this.count = this.queued = 0;
    let from = Infinity;
    for (const held of keys.values()) {
      Object.assign(held, { queue: [], queueStart: 0, overflow: 0 });
      from = Math.min(from, held.last + 1);
    }
    this.scan(from, (sequence, key) => {
      const held = keys.get(key);
      if (held !== undefined && sequence > held.last) this.add(held, sequence);
      return true;
    });
  }

  /** Visits the consumer's messages from `from` up to the cursor, until `visitor` returns `false`. */
  scan(from: Sequence, visitor: (sequence: Sequence, key: ByteText) => boolean): void {
    const { index, wants } = this.#source;
    const cursor = this.#source.cursor();
    if (from > cursor) return;
    index.visit(from, (sequence: Sequence, { bytes }: Subject) => {
      return sequence <= cursor && (!wants(bytes) || visitor(sequence, this.keyOf(bytes)));
    });
  }

  #nextInChain({ key, last }: HeldOfKey): Sequence {
    const { index, cursor } = this.#source;
    const next = index.has(last) ? index.nextTo(last) : index.subject(runOf(key))?.firstFrom(last + 1) ?? 0;
    return next <= cursor() ? next : 0;
  }

  #nextInQueue(held: HeldOfKey): Sequence {
    for (;;) {
      if (held.queueStart === held.queue.length && held.overflow > 0) this.#refill(held);
      const next = held.queue[held.queueStart];
      if (next === undefined) return 0;
      this.queued--;
      if (2 * ++held.queueStart >= held.queue.length) {
        held.queue = held.queue.slice(held.queueStart);
        held.queueStart = 0;
      }
      if (this.#source.index.has(next)) return next;
    }
  }

  #refill(held: HeldOfKey): void {
    const from = held.overflow;
    held.overflow = 0;
    this.scan(from, (sequence, key) => key !== held.key || this.#enqueue(held, sequence));
  }

  /** Returns `false` if the queue has overflowed. */
  #enqueue(held: HeldOfKey, sequence: Sequence): boolean {
    if (this.queued >= (this.#source.queuedMax ?? QUEUED_MAX) && held.queue.length - held.queueStart >= QUEUE_MIN) {
      held.overflow = sequence;
      return false;
    }
    held.queue.push(sequence);
    this.queued++;
    return true;
  }
}

function charactersOf(bytes: Uint8Array, start: number, end: number): ByteText {
  return Reflect.apply(String.fromCharCode, undefined, bytes.subarray(start, end));
}

function runOf(key: ByteText): ByteRun {
  return { bytes: bytesOf(key), start: 0, end: key.length };
}

/** Returns a subject's key. A subject that lacks a position contributes nothing for it. */
export function keyOf({ bytes, start, end }: ByteRun, positions: readonly number[]): ByteText {
  if (positions.length === 0) return charactersOf(bytes, start, end);
  const tokens: ByteText[] = [];
  for (let from = start, position = 1; from < end && tokens.length < positions.length; position++) {
    let to = from;
    while (to < end && bytes[to] !== DOT) to++;
    if (position === positions[tokens.length]) tokens.push(charactersOf(bytes, from, to));
    from = to + 1;
  }
  return joinBytes(tokens, byteText`.`);
}
