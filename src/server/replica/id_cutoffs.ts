/** Keeps duplicate windows at their length while timestamps do not tell the age of a message id. */
import type { Journal } from "../../ports/journal.ts";
import { allSupport, Feature } from "../../protocol/features.ts";
import type { Operation } from "../../protocol/operations.ts";
import type { Machine } from "../../streaming/mod.ts";
import type { ClusterTime } from "./cluster_time.ts";

/** Makes the journal give an `idCutoff` to each publish that needs one, whichever component proposes it. */
export function addIdCutoffs(journal: Journal, machine: Pick<Machine, "state">, time: ClusterTime): void {
  const commit = journal.commit.bind(journal);
  const withCutoff = (operation: Operation): Operation => {
    if (operation.kind !== "publish") return operation;
    const stream = machine.state.channels.get(operation.channel)?.stream;
    if (stream === undefined) return operation;
    const window = BigInt(stream.config.duplicate_window);
    if (time.isSteadyFor(window) || !allSupport(journal, Feature.idCutoffs)) return operation;
    // A copy keeps the time of its original, which may be earlier.
    const idCutoff = time.cutoff(window);
    return idCutoff < operation.time - window ? { ...operation, idCutoff } : operation;
  };
  journal.commit = (operations) => commit(operations.map(withCutoff));
}
