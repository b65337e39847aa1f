/** A channel's stream state in a snapshot. */
import {
  bytes,
  bytesView,
  type Message,
  message,
  packed,
  repeated,
  string,
  uint64,
} from "../../protocol/bytes/schema.ts";
import { runsOf, sequencesIn } from "../../protocol/operations/sequence_runs.ts";
import type { Steps } from "../../protocol/steps.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import { VarintReader } from "../../protocol/bytes/varint.ts";
import { IndexSnapshot, restoreIndex, writeIndex } from "./index_snapshot.ts";
import { fieldOf, FieldWriter, linesOf, type Writing } from "./snapshot_pieces.ts";
import type { IdRun, MessageIds } from "../contents/mod.ts";
import { type Channel, countUsage, type FastBatch, indexOf, type State, type Stream } from "../core/mod.ts";
import { encodeStreamRecord, restoreStream } from "./streams.ts";
import type { Counter } from "../../protocol/jetstream/mod.ts";

const IDS_PER_STEP = 5_000;

/** A stream's message ids with their sequences and times. The ids are separated by CRLF, which no id contains. */
export const IdsSnapshot = message({
  ids: bytesView(1),
  /** One varint per id. */
  sequences: bytesView(2),
  times: bytesView(3),
  newest: string(4),
  newestSequence: uint64(5),
});

export const StreamSnapshot = message({
  metadata: string(1),
  ids: repeated(2, IdsSnapshot),
  /** Runs of deleted sequences. */
  deletions: packed(3),
  /** One at most. */
  indexes: repeated(4, IndexSnapshot),
  exhausted: packed(5),
  /** As JSON: pairs of an origin's key and a sequence. */
  origins: string(6),
  schedules: bytes(7),
  counters: string(12),
  fastBatches: string(13),
});

/** Writes the stream as it is now, as a {@link StreamSnapshot}. */
export function writeStream(stream: Stream): Writing {
  const small = StreamSnapshot.encode({
    metadata: encodeStreamRecord(stream),
    deletions: runsOf(stream.deletions.sorted),
    exhausted: [...stream.exhausted],
    origins: stream.origins.size === 0 ? "" : JSON.stringify([...stream.origins]),
    schedules: stream.schedules?.serialize() ?? new Uint8Array(0),
    ...publishSnapshot(stream),
  });
  return streamSteps(small, writeIds(stream.ids), stream.index && writeIndex(stream.index));
}

function* streamSteps(small: Uint8Array, ids: Writing, index: Writing | undefined): Writing {
  return [small, ...fieldOf(2, yield* ids), ...(index === undefined ? [] : fieldOf(4, yield* index))];
}

/** Writes the ids as they are now, as an {@link IdsSnapshot}. */
export function writeIds(ids: MessageIds): Writing {
  const { id: newest, sequence: newestSequence } = ids.newest;
  return idSteps(ids.share(), IdsSnapshot.encode({ newest, newestSequence }));
}

function* idSteps(runs: readonly IdRun[], newest: Uint8Array): Writing {
  const [ids, sequences, times] = [new FieldWriter(), new FieldWriter(), new FieldWriter()];
  for (const run of runs) {
    run((bytes, start, end, sequence, time) => {
      ids.line(bytes, start, end);
      sequences.number(sequence);
      times.number(time);
    });
    yield;
  }
  return [...ids.field(1), ...sequences.field(2), ...times.field(3), newest];
}

export function* restoreIds(into: MessageIds, snapshot: Message<typeof IdsSnapshot>): Steps {
  const { newest: id, newestSequence: sequence } = snapshot;
  const [sequences, times] = [new VarintReader(), new VarintReader()];
  sequences.reset(snapshot.sequences, 0, snapshot.sequences.length);
  times.reset(snapshot.times, 0, snapshot.times.length);
  let count = 0;
  for (const { bytes, start, end } of sequences.done ? [] : linesOf(snapshot.ids)) {
    into.add({ id: decodeText(bytes, start, end), sequence: sequences.readNumber(), time: times.readNumber() });
    if (++count % IDS_PER_STEP === 0) yield;
  }
  into.newest = { id, sequence };
}

/** `first`: the first message in the store of the node that wrote the snapshot. */
export function* restoreStreamFrom(
  state: State,
  channel: Channel,
  snapshot: Message<typeof StreamSnapshot>,
  first: Sequence,
): Steps {
  const stream = restoreStream(state, channel, snapshot.metadata);
  for (const ids of snapshot.ids) yield* restoreIds(stream.ids, ids);
  for (const sequence of sequencesIn(snapshot.deletions)) stream.deletions.add(sequence);
  for (const sequence of snapshot.exhausted) stream.exhausted.add(sequence);
  const origins = snapshot.origins === "" ? [] : JSON.parse(snapshot.origins) as [string, number][];
  for (const [origin, sequence] of origins) stream.origins.set(origin, sequence);
  restorePublishState(stream, snapshot);
  for (const index of snapshot.indexes) if (stream.index !== undefined) yield* restoreIndex(stream.index, index);
  stream.schedules?.restore(snapshot.schedules);
  stream.contents.followStore(first);
  countUsage(state, stream);
}

interface PublishSnapshot {
  readonly counters: string;
  readonly fastBatches: string;
}

type CounterRow = [sequence: Sequence, value: Counter["value"], sources: Counter["sources"]];

function publishSnapshot(stream: Stream): PublishSnapshot {
  const { counters, fastBatches } = stream;
  const rows: CounterRow[] = [];
  for (const [sequence, { value, sources }] of counters) {
    if (indexOf(stream).has(sequence)) rows.push([sequence, value, sources]);
  }
  return {
    counters: rows.length === 0 ? "" : JSON.stringify(rows.sort(([a], [b]) => a - b)),
    fastBatches: fastBatches.size === 0 ? "" : JSON.stringify([...fastBatches].sort(([a], [b]) => a < b ? -1 : 1)),
  };
}

function restorePublishState({ counters, fastBatches }: Stream, snapshot: PublishSnapshot): void {
  const rows = JSON.parse(snapshot.counters || "[]") as CounterRow[];
  for (const [sequence, value, sources] of rows) counters.set(sequence, { value, sources });
  const batches = JSON.parse(snapshot.fastBatches || "[]") as [string, FastBatch][];
  for (const [id, batch] of batches) fastBatches.set(id, batch);
}
