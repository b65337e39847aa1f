/** The snapshot of an indexed stream's subject index. It is written in steps while the stream keeps changing. */
import { assert } from "../../protocol/assert.ts";
import { bytesView, type Message, message } from "../../protocol/bytes/schema.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Sequence } from "../../protocol/units.ts";
import { VarintReader } from "../../protocol/bytes/varint.ts";
import type { ExpiryPage, SubjectIndex } from "../contents/mod.ts";
import { FieldWriter, linesOf, type Writing } from "./snapshot_pieces.ts";

export const IndexSnapshot = message({
  /** The subjects, separated by CRLF, which no subject contains. */
  subjects: bytesView(1),
  /** Three varints per message: the distance from the previous sequence, the index of its subject, and its size. */
  messages: bytesView(2),
  /** Two varints, sequence and expiry time, for messages with a TTL. */
  ending: bytesView(3),
});

/** Messages that one step writes or reads. */
const STEP = 5_000;

/** Messages that one step scans for removed ranges. */
const SCAN_STEP = 100_000;

/** Writes the index as it is now. Subjects are numbered in the order of their first messages, which all replicas share. */
export function writeIndex(index: SubjectIndex): Writing {
  return indexSteps(index.share(), index.table.highest, index.ending.share());
}

function* indexSteps(index: SubjectIndex, highestId: number, expiries: readonly ExpiryPage[]): Writing {
  const [subjects, messages, ending] = [new FieldWriter(), new FieldWriter(), new FieldWriter()];
  /** Each subject's number plus one, by subject id; 0 if it is not written yet. */
  const places = new Uint32Array(highestId + 1);
  let subjectCount = 0;
  let last: Sequence = 0;
  for (let left = 0; left === 0;) {
    left = STEP;
    index.visit(last + 1, (sequence, subject, size) => {
      if (places[subject.id] === 0) {
        const { bytes, start, end } = subject.bytes;
        subjects.line(bytes, start, end);
        places[subject.id] = ++subjectCount;
      }
      messages.number(sequence - last);
      messages.number(places[subject.id]! - 1);
      messages.number(size);
      last = sequence;
      return --left > 0;
    });
    if (left === 0) yield;
  }
  for (const { sequences, times } of expiries) {
    times.forEach((time, row) => {
      if (Number.isNaN(time)) return;
      ending.number(sequences[row]!);
      ending.number(time);
    });
    yield;
  }
  return [...subjects.field(1), ...messages.field(2), ...ending.field(3)];
}

/** Fills an empty index in steps. */
export function* restoreIndex(
  index: SubjectIndex,
  { subjects, messages, ending }: Message<typeof IndexSnapshot>,
): Steps {
  assert(index.table.highest === 0, "ids are allocated in the order of the subjects");
  for (const name of messages.length === 0 ? [] : linesOf(subjects)) {
    if (index.table.take(name) % STEP === 0) yield;
  }
  const reader = new VarintReader();
  reader.reset(messages, 0, messages.length);
  for (let sequence = 0, count = 1; !reader.done; count++) {
    sequence += reader.readNumber();
    const id = reader.readNumber() + 1;
    index.addTo(id, sequence, reader.readNumber());
    if (count % STEP === 0) yield;
  }
  reader.reset(ending, 0, ending.length);
  for (let count = 1; !reader.done; count++) {
    index.ending.add(reader.readNumber(), reader.readNumber(), index);
    if (count % STEP === 0) yield;
  }
}

/**
 * Returns the ranges of at least `least` removed messages from `from` on, in an indexed stream's snapshot: each by its
 * first sequence and the one after it. The stream's last sequence counts as live. `undefined` marks the end of a step.
 */
export function* removedRanges(
  { streams, last }: SnapshotOfChannel,
  from: Sequence,
  least: number,
): Iterable<[Sequence, Sequence] | undefined> {
  const messages = streams[0]?.indexes[0]?.messages;
  if (messages === undefined) return;
  const reader = new VarintReader();
  reader.reset(messages, 0, messages.length);
  for (let live = 0, count = 1; live < last; count++) {
    if (count % SCAN_STEP === 0) yield;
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

/** The part of a channel's snapshot that tells which messages are left. */
interface SnapshotOfChannel {
  readonly last: Sequence;
  readonly streams: readonly { readonly indexes: readonly { readonly messages: Uint8Array }[] }[];
}
