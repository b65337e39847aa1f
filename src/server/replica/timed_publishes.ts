/** Prepares every publish for a time that has stepped or is uncertain, whichever component proposes it. */
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import type { CorrectTime, Operation } from "../../protocol/operations/operations.ts";
import { isLater, type Nanos } from "../../protocol/units.ts";
import { isAhead, type Machine } from "../../streaming/mod.ts";
import type { ClusterTime } from "./cluster_time.ts";

/** A publish with an older time is a copy, which keeps the time of its original. */
const FRESH: Nanos = 60_000_000_000n;

/** Wraps the journal's `commit`. */
export function timePublishes(journal: Journal, machine: Pick<Machine, "state">, clock: ClusterTime): void {
  const commit = journal.commit.bind(journal);

  /** Otherwise a channel's messages would get the timestamp of one that came from a clock that was ahead. */
  const correctionFor = (operation: Operation): CorrectTime[] => {
    if (operation.kind !== "publish") return [];
    const { channel, time } = operation;
    const known = machine.state.channels.get(channel);
    if (known === undefined || !isAhead(known, time) || !isAhead(known, clock.wall())) return [];
    const mayCorrect = clock.wall() - time < FRESH && (journal.outdatedMembers ?? []).length === 0;
    return mayCorrect ? [{ kind: "correct time", channel, time }] : [];
  };

  /** Keeps the duplicate window at its length while timestamps do not tell the age of a message id. */
  const withIdCutoff = (operation: Operation): Operation => {
    if (operation.kind !== "publish") return operation;
    const stream = machine.state.channels.get(operation.channel)?.stream;
    if (stream === undefined) return operation;
    const window = BigInt(stream.config.duplicate_window);
    if (clock.isSteadyFor(window) || !allSupport(journal, Feature.idCutoffs)) return operation;
    const idCutoff = clock.cutoff(window);
    return idCutoff < operation.time - window ? { ...operation, idCutoff } : operation;
  };

  journal.commit = (operations) => {
    const corrections = operations.flatMap(correctionFor);
    const corrected = corrections.length === 0 ? undefined : commit(corrections);
    if (isLater(corrected)) corrected.catch(leaveToNextPublish);
    return commit(operations.map(withIdCutoff));
  };
}

function leaveToNextPublish(error: unknown): void {
  if (!(error instanceof NotCommitted)) throw error;
}
