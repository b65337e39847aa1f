/** The snapshot of an indexed stream's subject index. It is written in steps while the stream keeps changing. */
import { copyBytes } from "../../protocol/bytes.ts";
import { bytes, type Message, message, packed } from "../../protocol/schema.ts";
import type { Sequence } from "../../protocol/units.ts";
import { VarintReader, writeVarint } from "../../protocol/varint.ts";
import type { Subject, SubjectIndex } from "../contents/mod.ts";

export const IndexSnapshot = message({
  /** The subjects, separated by CRLF, which no subject contains. */
  subjects: bytes(1),
  /** Three varints per message: the distance from the previous sequence, the index of its subject, and its size. */
  messages: bytes(2),
  /** Pairs of sequence and expiry time, for messages with a TTL. */
  ending: packed(3),
});

/** The most bytes that a message's three varints take. */
const MESSAGE_MAX = 24;
const SUBJECT_END = new TextEncoder().encode("\r\n");

/** Messages that one step writes. */
const STEP = 10_000;

/** Subjects are numbered in the order of their first messages, which is the same on all replicas. */
export class IndexWriting {
  readonly #index: SubjectIndex;
  readonly #ending: number[];
  /** Each subject's index in the snapshot plus one, by subject id; 0 if it is not written yet. */
  readonly #places: Uint32Array;
  /** One buffer, because an object per subject would take several times the memory of the index itself. */
  #names: Uint8Array = new Uint8Array(256);
  #namesEnd = 0;
  #nameCount = 0;
  #messages: Uint8Array;
  #end = 0;
  /** The message that was written last. */
  #last: Sequence = 0;

  /** Writes the index as it is now. */
  constructor(index: SubjectIndex) {
    this.#index = index.share();
    this.#ending = index.ending.pairs;
    this.#places = new Uint32Array(index.table.highest + 1);
    this.#messages = new Uint8Array(MESSAGE_MAX + 8 * index.size);
  }

  /** Writes the next messages. Returns `false` when all are written. */
  step(): boolean {
    let left = STEP;
    this.#index.visit(this.#last + 1, (sequence, subject, size) => {
      this.#messages = withCapacity(this.#messages, this.#end + MESSAGE_MAX);
      let end = writeVarint(this.#messages, this.#end, sequence - this.#last);
      end = writeVarint(this.#messages, end, this.#placeOf(subject));
      this.#end = writeVarint(this.#messages, end, size);
      this.#last = sequence;
      return --left > 0;
    });
    return left === 0;
  }

  #placeOf(subject: Subject): number {
    const known = this.#places[subject.id]!;
    if (known > 0) return known - 1;
    const { bytes, start, end } = subject.bytes;
    const names = this.#names = withCapacity(this.#names, this.#namesEnd + SUBJECT_END.length + end - start);
    const at = this.#nameCount === 0 ? 0 : copyBytes(SUBJECT_END, 0, SUBJECT_END.length, names, this.#namesEnd);
    this.#namesEnd = copyBytes(bytes, start, end, names, at);
    this.#places[subject.id] = ++this.#nameCount;
    return this.#nameCount - 1;
  }

  get snapshot(): Message<typeof IndexSnapshot> {
    return {
      subjects: this.#names.subarray(0, this.#namesEnd),
      messages: this.#messages.subarray(0, this.#end),
      ending: this.#ending,
    };
  }
}

export function restoreIndex(index: SubjectIndex, { subjects, messages, ending }: Message<typeof IndexSnapshot>): void {
  const ids = messages.length === 0 ? [] : addSubjects(index, subjects);
  const reader = new VarintReader();
  reader.reset(messages, 0, messages.length);
  let sequence = 0;
  while (!reader.done) {
    sequence += reader.readNumber();
    const id = ids[reader.readNumber()]!;
    index.addTo(id, sequence, reader.readNumber());
  }
  for (let i = 0; i < ending.length; i += 2) index.ending.add(ending[i]!, ending[i + 1]!, index);
}

/**
 * Returns the ranges of at least `least` removed messages from `from` on, in an indexed stream's snapshot: each by its
 * first sequence and the one after it. The stream's last sequence counts as live.
 */
export function* removedRanges(
  { streams, last }: SnapshotOfChannel,
  from: Sequence,
  least: number,
): Iterable<[Sequence, Sequence]> {
  const messages = streams[0]?.indexes[0]?.messages;
  if (messages === undefined) return;
  const reader = new VarintReader();
  reader.reset(messages, 0, messages.length);
  for (let live = 0; live < last;) {
    const start = Math.max(live + 1, from);
    if (reader.done) live = last;
    else {
      live += reader.readNumber();
      reader.readNumber();
      reader.readNumber();
    }
    if (live - start >= least) yield [start, live];
  }
}

/** Returns the ids of the subjects in `bytes`, in their order. */
function addSubjects(index: SubjectIndex, bytes: Uint8Array): number[] {
  const ids: number[] = [];
  for (let start = 0;;) {
    const end = bytes.indexOf(SUBJECT_END[0]!, start);
    ids.push(index.table.take({ bytes, start, end: end < 0 ? bytes.length : end }));
    if (end < 0) return ids;
    start = end + SUBJECT_END.length;
  }
}

function withCapacity(buffer: Uint8Array, capacity: number): Uint8Array {
  if (capacity <= buffer.length) return buffer;
  const larger = new Uint8Array(Math.max(capacity, 2 * buffer.length));
  larger.set(buffer);
  return larger;
}

/** The part of a channel's snapshot that tells which messages are left. */
interface SnapshotOfChannel {
  readonly last: Sequence;
  readonly streams: readonly { readonly indexes: readonly { readonly messages: Uint8Array }[] }[];
}
