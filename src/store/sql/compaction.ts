/** Deletes the rows of messages that were removed from the middle of a stream. */
import type { CompactionRequest } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { StoredSizes } from "./stored_sizes.ts";

/** The rows that one statement examines. More would delay other statements. */
const ROWS_AT_ONCE = 4_096;

export interface CompactedLog {
  readonly sizes: StoredSizes;
  /** Only rows between these two are deleted. The first and the last row give the channel its range after a restart. */
  readonly first: Sequence;
  readonly last: Sequence;
  isStopped(): boolean;
  /** Deletes the channel's rows that meet an SQL condition. `sequences` are those rows. */
  delete(condition: string, sequences: readonly Sequence[]): Promise<void>;
}

/** Rejects with StoreFailed. Each statement is atomic, and a later compaction repeats one whose outcome is unknown. */
export async function deleteRemoved(log: CompactedLog, { isLive, pause }: CompactionRequest): Promise<void> {
  for (let next = log.first + 1; next < log.last && !log.isStopped();) {
    const [live, dead]: [Sequence[], Sequence[]] = [[], []];
    const from = next;
    next = log.last;
    log.sizes.visit(from, (sequence) => {
      if (sequence >= log.last) return false;
      if (live.length + dead.length < ROWS_AT_ONCE) return (isLive(sequence) ? live : dead).push(sequence) > 0;
      next = sequence;
      return false;
    });
    if (dead.length > 0) await log.delete(conditionFor(dead, live), dead);
    await pause();
  }
}

function conditionFor(dead: readonly Sequence[], live: readonly Sequence[]): string {
  if (dead.length <= live.length) return `seq IN (${dead.join()})`;
  return `seq BETWEEN ${dead[0]} AND ${dead.at(-1)}${live.length === 0 ? "" : ` AND seq NOT IN (${live.join()})`}`;
}
