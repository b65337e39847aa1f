/** Prepares every publish for a time that has stepped or is uncertain, whichever component proposes it. */
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import { allSupport, Feature, supports } from "../../protocol/features.ts";
import type { CorrectTime, Operation } from "../../protocol/operations/operations.ts";
import { isLater, type Nanos, type Sequence } from "../../protocol/units.ts";
import { type Channel, isAhead, type Machine } from "../../streaming/mod.ts";
import type { ClusterTime } from "./cluster_time.ts";

/** A publish with an older time is a copy, which keeps the time of its original. */
const FRESH: Nanos = 60_000_000_000n;
const SKIP_MIN: Nanos = 2_000_000n;
/** A prime, because clocks count in powers of ten. */
const SKIP_RANGE: Nanos = 99_999_989n;

/** Wraps the journal's `commit`. */
export function timePublishes(journal: Journal, machine: Pick<Machine, "state">, clock: ClusterTime): void {
  const commit = journal.commit.bind(journal);

  /** The last sequence of each channel before this process published to it; -1 after a skip. */
  const beginnings = new WeakMap<Channel, Sequence>();

  /** Otherwise a channel's messages would get the timestamp of one that came from a clock that was ahead. */
  const correctionFor = (operation: Operation): CorrectTime[] => {
    if (operation.kind !== "publish") return [];
    const { channel, time } = operation;
    const known = machine.state.channels.get(channel);
    if (known === undefined) return [];
    if (!beginnings.has(known)) beginnings.set(known, known.last);
    if (time > known.lastTimestamp || clock.wall() - time >= FRESH) return [];
    if (!isAhead(known, time)) {
      if (beginnings.get(known) !== known.last) return [];
      beginnings.set(known, -1);
      return skipIn(known, clock.wall());
    }
    const mayCorrect = isAhead(known, clock.wall()) && (journal.outdatedMembers ?? []).length === 0;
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

/**
 * While the clock is behind, timestamps advance by 1 ns. A restored stream would then repeat those of the messages that it
 * has lost, and a mirror or source could not tell them apart. The clock's last digits differ between the two runs.
 */
function skipIn({ name: channel, stream, lastTimestamp }: Channel, now: Nanos): CorrectTime[] {
  if (stream === undefined || stream.config.mirror !== undefined || !supports(stream, Feature.timeSkips)) return [];
  return [{ kind: "correct time", channel, time: lastTimestamp + SKIP_MIN + now % SKIP_RANGE }];
}

function leaveToNextPublish(error: unknown): void {
  if (!(error instanceof NotCommitted)) throw error;
}
