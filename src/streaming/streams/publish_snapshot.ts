/** A stream's counters and fast batches in a snapshot, as sorted JSON. Both are empty texts in a stream without any. */
import type { Counter } from "../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type FastBatch, indexOf, type Stream } from "../core/mod.ts";

export interface PublishSnapshot {
  readonly counters: string;
  readonly fastBatches: string;
}

type CounterRow = [sequence: Sequence, value: Counter["value"], sources: Counter["sources"]];

export function publishSnapshot(stream: Stream): PublishSnapshot {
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

export function restorePublishState({ counters, fastBatches }: Stream, snapshot: PublishSnapshot): void {
  const rows = JSON.parse(snapshot.counters || "[]") as CounterRow[];
  for (const [sequence, value, sources] of rows) counters.set(sequence, { value, sources });
  const batches = JSON.parse(snapshot.fastBatches || "[]") as [string, FastBatch][];
  for (const [id, batch] of batches) fastBatches.set(id, batch);
}
