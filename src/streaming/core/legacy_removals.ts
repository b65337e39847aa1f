/**
 * What releases without checkpoints recorded about removed messages. Recovery uses it once, writes a checkpoint, and
 * deletes these records.
 */
import type { ByteRun } from "../../protocol/bytes/bytes.ts";
import { STREAM_KEY } from "../../protocol/jetstream/core.ts";
import { type ByteFilter, byteFilter } from "../../protocol/subjects/subject_filter.ts";
import { hasWildcard } from "../../protocol/subjects/subjects.ts";
import { decodeText } from "../../protocol/bytes/text.ts";
import type { Sequence } from "../../protocol/units.ts";
import { type RecoveredCheckpoints, RemovedRuns } from "./checkpoints.ts";
import type { StreamLimits } from "./state.ts";
import type { Original } from "../../protocol/operations/operations.ts";

const FLOOR_PREFIX = "floor/";
const GONE_KEY = "gone";

/** Limits that were in force up to a sequence. */
export interface FormerLimits {
  readonly upTo: Sequence;
  readonly limits: StreamLimits;
}

export class LegacyRemovals {
  /** The records to delete. */
  readonly keys: readonly string[];
  /** Oldest first. */
  readonly formerLimits: readonly FormerLimits[];
  /** By subject filter: matching messages below this sequence were purged or deleted. */
  readonly #floors = new Map<string, Sequence>();
  readonly #wildcardFloors: [ByteFilter, Sequence][] = [];
  /** Messages that consumers had acknowledged when the last consumer was created. */
  readonly #acknowledged: RemovedRuns;

  constructor(metadata: ReadonlyMap<string, string>) {
    this.keys = [...metadata.keys()].filter((key) => key.startsWith(FLOOR_PREFIX) || key === GONE_KEY);
    this.formerLimits = (JSON.parse(metadata.get(STREAM_KEY)!) as { former?: FormerLimits[] }).former ?? [];
    for (const key of this.keys) {
      if (key === GONE_KEY) continue;
      const pattern = key.slice(FLOOR_PREFIX.length);
      const floor = Number(metadata.get(key));
      if (hasWildcard(pattern)) this.#wildcardFloors.push([byteFilter(pattern), floor]);
      else this.#floors.set(pattern, floor);
    }
    const runs = (metadata.get(GONE_KEY) ?? "").split(" ").filter((word) => word !== "").map(Number);
    this.#acknowledged = new RemovedRuns(runs.filter((_, i) => i % 2 === 0), runs.filter((_, i) => i % 2 === 1));
  }

  /** `sequence` must not be lower than in the call before. */
  has(sequence: Sequence, subject: ByteRun): boolean {
    if (this.keys.length === 0) return false;
    if (this.#acknowledged.has(sequence)) return true;
    const { bytes, start, end } = subject;
    if (this.#floors.size > 0 && sequence < (this.#floors.get(decodeText(bytes, start, end)) ?? 0)) return true;
    return this.#wildcardFloors.some(([matches, floor]) => sequence < floor && matches(subject));
  }
}

/** What a stream's metadata records say about removed messages. */
export interface RecordedRemovals extends RecoveredCheckpoints {
  readonly legacy: LegacyRemovals;
  /** See `schedule_records.ts`. */
  readonly schedules: readonly number[];
  /** The messages whose dead letters are stored, and whose acks may not be. */
  readonly deadLetters: readonly Pick<Original, "subscriptionId" | "sequence">[];
}
