/** Commits operations after everything that was received from clients before. */
import { type Clock, sleep } from "../../ports/clock.ts";
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome } from "../../protocol/operations/outcomes.ts";
import type { Millis } from "../../protocol/units.ts";
import type { Channel } from "../../streaming/mod.ts";
import type { Publisher } from "./publisher.ts";

export interface CommitDependencies {
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly clock: Clock;
}

/** Clients retry after a few seconds, so a longer wait is useless. */
const TIMEOUT: Millis = 3_000;
const RETRY_INTERVAL: Millis = 50;

/**
 * Commits the operations after all publishes received so far, and retries while the log is busy. Rejects with
 * NotCommitted.
 */
export async function commit(
  { journal, publisher, clock }: CommitDependencies,
  operations: readonly Operation[],
): Promise<readonly Outcome[]> {
  for (const end = clock.now() + TIMEOUT;;) {
    journal.flushReports();
    publisher.flush();
    try {
      return await journal.commit(operations);
    } catch (error) {
      if (!(error instanceof NotCommitted && error.code === "busy") || clock.now() >= end) throw error;
      await sleep(clock, RETRY_INTERVAL);
    }
  }
}

/**
 * Resolves when everything admitted or reported for the channel so far is committed. Returns false if the channel is
 * gone.
 */
export async function commitBarrier(
  deps: CommitDependencies,
  { name: channel, incarnation }: Channel,
): Promise<boolean> {
  const [outcome] = await commit(deps, [{ kind: "expire", channel, incarnation, first: 0 }]);
  return !isRefusal(outcome!);
}
